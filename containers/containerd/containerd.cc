#include "containers/containerd/containerd.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <cstring>
#include <mutex>
#include <set>

#include "base/rpc/callback_threads.h"
#include "base/rpc/status.h"

namespace shoal::worker {
namespace {

constexpr int kReconnectMs = 100;  // a local socket: it is there or not
constexpr int kLongestReconnectMs = 5000;
// gRPC uses its "minimum backoff" as the timeout of one connection attempt, which lasts until the
// server's first frame. A busy containerd needs far longer for that than an absent one to refuse.
constexpr int kConnectTimeoutMs = 20'000;
constexpr int kMaxMessage = 64 << 20;
constexpr size_t kPiece = 1U << 20;
constexpr int64_t kMaxSmallBlob = 8 << 20;

thread_local Duration waited_here{};

grpc::ByteBuffer pack(const google::protobuf::MessageLite& message) {
  const grpc::Slice slice(message.SerializeAsString());
  return {&slice, 1};
}

bool unpack(const grpc::ByteBuffer& from, google::protobuf::MessageLite& to) {
  std::vector<grpc::Slice> slices;
  if (!from.Dump(&slices).ok()) return false;
  std::string text;
  for (const grpc::Slice& slice : slices) {
    text.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
  }
  return to.ParseFromString(text);
}

std::shared_ptr<grpc::Channel> connect(const std::string& socket) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, kReconnectMs);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectTimeoutMs);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, kLongestReconnectMs);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  // gRPC would name the host by the escaped path of the socket, which Go's refuses.
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, "localhost");
  arguments.SetMaxReceiveMessageSize(kMaxMessage);
  return grpc::CreateCustomChannel("unix:" + socket, grpc::InsecureChannelCredentials(), arguments);
}

}  // namespace

struct Containerd::Calls {
  std::mutex mutex;  // guards all below
  std::condition_variable ended;
  std::set<grpc::ClientContext*> contexts;
  // To start a container takes ten calls. Not the threads' own: gRPC has ended on a thread by the
  // time that the thread's own things do.
  std::vector<std::unique_ptr<grpc::CompletionQueue>> idle;
  bool stopped = false;

  bool enter(grpc::ClientContext* context) {
    const std::lock_guard lock(mutex);
    if (!stopped) contexts.insert(context);
    return !stopped;
  }
  void leave(grpc::ClientContext* context) {
    const std::lock_guard lock(mutex);
    contexts.erase(context);
    ended.notify_all();
  }
  bool is_stopped() {
    const std::lock_guard lock(mutex);
    return stopped;
  }
  std::unique_ptr<grpc::CompletionQueue> take_queue() {
    const std::lock_guard lock(mutex);
    if (idle.empty()) return std::make_unique<grpc::CompletionQueue>();
    auto queue = std::move(idle.back());
    idle.pop_back();
    return queue;
  }
  void give_back(std::unique_ptr<grpc::CompletionQueue> queue) {
    const std::lock_guard lock(mutex);
    idle.push_back(std::move(queue));
  }
};

Containerd::Containerd(std::string socket, std::string space)
    : socket_(std::move(socket)),
      space_(std::move(space)),
      channel_(connect(socket_)),
      calls_(std::make_shared<Calls>()) {
  keep_callback_queue();
}

Duration Containerd::waited() { return waited_here; }

void Containerd::stop() {
  const std::lock_guard lock(calls_->mutex);
  calls_->stopped = true;
  for (grpc::ClientContext* context : calls_->contexts) context->TryCancel();
}

Containerd::~Containerd() {
  stop();
  std::unique_lock lock(calls_->mutex);
  calls_->ended.wait(lock, [this] { return calls_->contexts.empty(); });
  calls_->idle.clear();
}

void Containerd::prepare(grpc::ClientContext& context, Duration time,
                         const std::string& lease) const {
  context.AddMetadata("containerd-namespace", space_);
  if (!lease.empty()) context.AddMetadata("containerd-lease", lease);
  if (time > Duration::zero()) context.set_deadline(std::chrono::system_clock::now() + time);
}

Error Containerd::absent() const {
  return unavailable("cannot connect to containerd at " + socket_ +
                     ": install and start it (`apt-get install containerd runc skopeo`), or set "
                     "its socket with `shoald --containerd`");
}

Error Containerd::error_of(const grpc::Status& status) const {
  if (calls_->is_stopped()) return unavailable("shoald is stopping: try again when it runs");
  if (status.error_code() == grpc::StatusCode::UNAVAILABLE) return absent();
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    return deadline_exceeded("timed out waiting for containerd: check its log and try again");
  }
  // What containerd has no word for, runc's refusals among it.
  if (status.error_code() == grpc::StatusCode::UNKNOWN) {
    return internal_error(status.error_message());
  }
  return from_grpc(status);
}

Status Containerd::call(const char* method, const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite& response, Duration time,
                        const std::string& lease) {
  // Where it is not installed, nobody looks for it again and again.
  if (access(socket_.c_str(), F_OK) != 0) return absent();
  grpc::ClientContext context;
  prepare(context, time, lease);
  if (!calls_->enter(&context)) return error_of(grpc::Status::CANCELLED);
  auto queue = calls_->take_queue();
  grpc::GenericStub stub(channel_);
  const auto call = stub.PrepareUnaryCall(&context, method, pack(request), queue.get());
  grpc::ByteBuffer answer;
  grpc::Status status;
  call->StartCall();
  call->Finish(&answer, &status, nullptr);
  void* tag = nullptr;
  bool ok = false;
  const auto begun = std::chrono::steady_clock::now();
  queue->Next(&tag, &ok);
  waited_here += std::chrono::steady_clock::now() - begun;
  calls_->give_back(std::move(queue));
  calls_->leave(&context);
  if (!status.ok()) return error_of(status);
  if (unpack(answer, response)) return ok_status();
  return data_loss("cannot parse containerd's response: containerd 1.6 or later is required");
}

void Containerd::wait(const std::string& container, const std::string& exec,
                      std::function<void(Result<containerd::WaitResponse>)> done) {
  struct Call {
    grpc::ClientContext context;
    grpc::ByteBuffer request;
    grpc::ByteBuffer response;
    std::function<void(Result<containerd::WaitResponse>)> done;
  };
  const auto call = std::make_shared<Call>();
  prepare(call->context, Duration::zero(), "");
  containerd::WaitRequest request;
  request.set_container_id(container);
  request.set_exec_id(exec);
  call->request = pack(request);
  call->done = std::move(done);
  if (!calls_->enter(&call->context)) return;
  grpc::GenericStub(channel_).UnaryCall(
      &call->context, kWaitTask.name, {}, &call->request, &call->response,
      [this, calls = calls_, call](const grpc::Status& status) {
        // Nobody waits for an answer any more once calls are stopped.
        if (!calls->is_stopped()) {
          containerd::WaitResponse response;
          if (!status.ok()) {
            call->done(error_of(status));
          } else if (unpack(call->response, response)) {
            call->done(std::move(response));
          } else {
            call->done(data_loss("cannot parse containerd's response"));
          }
        }
        calls->leave(&call->context);
      });
}

// A call with messages both ways, one step at a time.
struct Containerd::Stream {
  Stream(const Containerd& containerd, const char* method, const std::string& lease,
         Duration time = kUnpackTime)
      : calls(*containerd.calls_) {
    containerd.prepare(context, time, lease);
    if (!calls.enter(&context)) context.TryCancel();
    call = grpc::GenericStub(containerd.channel_).PrepareCall(&context, method, &queue);
    call->StartCall(nullptr);
    step();
  }
  ~Stream() {
    // What is left unsaid is given up.
    context.TryCancel();
    queue.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue.Next(&tag, &ok)) {
    }
    calls.leave(&context);
  }

  bool step() {
    void* tag = nullptr;
    bool ok = false;
    // The deadline of a long stream must not become the time for which containerd may hang.
    const auto deadline = std::chrono::system_clock::now() + step_time;
    if (step_time == Duration()) return queue.Next(&tag, &ok) && ok;
    const auto event = queue.AsyncNext(&tag, &ok, deadline);
    if (event != grpc::CompletionQueue::TIMEOUT)
      return event == grpc::CompletionQueue::GOT_EVENT && ok;
    timed_out = true;
    context.TryCancel();
    queue.Next(&tag, &ok);
    return false;
  }
  bool send(const google::protobuf::MessageLite& message) {
    call->Write(pack(message), nullptr);
    return step();
  }
  bool receive(google::protobuf::MessageLite& message) {
    grpc::ByteBuffer buffer;
    call->Read(&buffer, nullptr);
    return step() && unpack(buffer, message);
  }
  void end() {
    call->WritesDone(nullptr);
    step();
  }
  grpc::Status finish() {
    grpc::Status status;
    call->Finish(&status, nullptr);
    step();
    return timed_out ? grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "") : status;
  }

  Calls& calls;
  Duration step_time{};  // zero: only the deadline of the stream applies
  bool timed_out = false;
  grpc::ClientContext context;
  grpc::CompletionQueue queue;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call;
};

Status Containerd::each(const char* method, const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite& response, Duration time,
                        const std::function<void()>& take) {
  if (access(socket_.c_str(), F_OK) != 0) return absent();
  Stream stream(*this, method, "", time);
  if (stream.send(request)) stream.end();
  while (true) {
    grpc::ByteBuffer buffer;
    stream.call->Read(&buffer, nullptr);
    if (!stream.step()) break;
    if (!unpack(buffer, response)) return data_loss("cannot parse containerd's response");
    take();
  }
  const grpc::Status status = stream.finish();
  return status.ok() ? ok_status() : Status(error_of(status));
}

Result<std::string> Containerd::read_blob(const Blob& blob) {
  const Error too_large = invalid_argument(
      "the image's manifest or configuration is too large to read (the limit is 8 MiB): create a "
      "smaller image");
  if (blob.size > kMaxSmallBlob) return too_large;
  Stream stream(*this, kReadContent, "");
  containerd::ReadContentRequest request;
  request.set_digest(blob.digest);
  stream.send(request);
  stream.end();
  std::string out;
  containerd::ReadContentResponse piece;
  while (stream.receive(piece)) {
    // finish() would wait until the rest has been read. The destructor cancels the call.
    if (std::ssize(out) > kMaxSmallBlob) return too_large;
    out += piece.data();
  }
  const grpc::Status status = stream.finish();
  if (!status.ok()) return error_of(status);
  return out;
}

Status Containerd::write_blob(const Blob& blob, std::string_view content,
                              const std::map<std::string, std::string>& labels,
                              const std::string& lease) {
  return write(
      blob,
      [content](size_t size) mutable -> Result<std::string> {
        const std::string piece(content.substr(0, size));
        content.remove_prefix(piece.size());
        return piece;
      },
      labels, lease);
}

Status Containerd::write_blob(const Blob& blob, int file,
                              const std::map<std::string, std::string>& labels,
                              const std::string& lease) {
  return write(
      blob,
      [file](size_t size) -> Result<std::string> {
        std::string piece(size, '\0');
        ssize_t got = 0;
        do {
          got = read(file, piece.data(), size);
        } while (got < 0 && errno == EINTR);
        if (got < 0) {
          return internal_error(std::string("cannot read the image: ") + std::strerror(errno));
        }
        piece.resize(static_cast<size_t>(got));
        return piece;
      },
      labels, lease);
}

Status Containerd::write(const Blob& blob, const Source& source,
                         const std::map<std::string, std::string>& labels, const std::string& lease,
                         Duration time) {
  static std::atomic<uint64_t> number{0};
  // Two writers of one blob would wait for each other under one name.
  const std::string ref =
      "shoal-" + std::to_string(getpid()) + "-" + std::to_string(++number) + "-" + blob.digest;
  Stream stream(*this, kWriteContent, lease, time);
  const auto failed = [&]() -> Status {
    const grpc::Status status = stream.finish();
    if (status.error_code() == grpc::StatusCode::ALREADY_EXISTS) return ok_status();
    containerd::AbortRequest abort;
    abort.set_ref(ref);
    (void)call(kAbortContent, abort);  // else containerd forgets it in a day
    if (status.ok()) {
      return data_loss("containerd closed the stream before the image was fully written");
    }
    return error_of(status);
  };
  containerd::WriteContentRequest request;
  request.set_ref(ref);
  request.set_total(blob.size);
  request.set_expected(blob.digest);
  containerd::WriteContentResponse response;
  int64_t offset = 0;
  while (true) {
    Result<std::string> next = source(kPiece);
    if (!next) {
      // Deleting the lease is not enough: containerd ignores a deletion that happens while its
      // garbage collector runs, and would keep the partial data until the next one.
      stream.step_time = kCallTime;
      stream.end();
      // containerd answers the end with one more message, and finish() waits until that is read.
      while (stream.receive(response)) {
      }
      (void)failed();
      return next.error();
    }
    std::string piece = *std::move(next);
    const bool last = piece.empty();
    request.set_action(last ? containerd::COMMIT : containerd::WRITE);
    request.set_offset(offset);
    offset += static_cast<int64_t>(piece.size());
    request.set_data(std::move(piece));
    if (last) request.mutable_labels()->insert(labels.begin(), labels.end());
    // A commit waits until the disk has the whole blob, and a write for a busy disk.
    stream.step_time = last ? kUnpackTime : kTaskTime;
    if (!stream.send(request) || !stream.receive(response)) return failed();
    if (last) return ok_status();
  }
}

}  // namespace shoal::worker
