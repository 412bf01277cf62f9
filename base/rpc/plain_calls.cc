#include "base/rpc/plain_calls.h"

#include <pthread.h>

#include <algorithm>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <future>
#include <optional>
#include <set>
#include <vector>

#include "base/codec/call_frame.h"
#include "base/codec/reason_codec.h"
#include "base/rpc/peer_credentials.h"
#include "base/rpc/status.h"

namespace shoal {
namespace {

using ErrorCode = boost::system::error_code;
using Socket = boost::asio::local::stream_protocol::socket;

// For a caller to say what it wants.
constexpr std::chrono::seconds kHeadPatience{5};
// A message is taken in by such pieces, so that it costs no more than what came of it.
constexpr size_t kPiece = 256U << 10;
constexpr std::chrono::seconds kLastWords{1};
constexpr char kNotice[] = "shoal-notice";

Bytes frame(CallFrameKind kind, ByteView payload) {
  const auto header = encode_call_frame_header({kind, static_cast<uint32_t>(payload.size())});
  Bytes out(header.begin(), header.end());
  out.insert(out.end(), payload.begin(), payload.end());
  return out;
}

Bytes message_frame(const grpc::ByteBuffer& message) {
  const auto header =
      encode_call_frame_header({CallFrameKind::kMessage, static_cast<uint32_t>(message.Length())});
  Bytes out(header.begin(), header.end());
  std::vector<grpc::Slice> slices;
  if (message.Dump(&slices).ok()) {
    for (const grpc::Slice& slice : slices) out.insert(out.end(), slice.begin(), slice.end());
  }
  return out;
}

}  // namespace

struct PlainCalls::Shared {
  Shared(grpc::Server& server, size_t most)
      : stub(server.InProcessChannel(unbounded())), max_message(most) {}

  static grpc::ChannelArguments unbounded() {
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(-1);  // of our own services
    return arguments;
  }

  void stop();

  grpc::GenericStub stub;
  const size_t max_message;
  boost::asio::io_context context{1};
  // On the IO thread.
  std::set<Call*> calls;
  bool closed = false;
  bool stopping = false;
  std::optional<boost::asio::steady_timer> last_words;
};

// One connection. All but the reactor's methods is called on the IO thread; it lives while an
// operation of its socket or the call is under way.
class PlainCalls::Call final : public grpc::ClientBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>,
                               public std::enable_shared_from_this<Call> {
 public:
  Call(Shared& shared, Socket socket)
      : shared_(shared), socket_(std::move(socket)), patience_(shared_.context) {
    shared_.calls.insert(this);
  }
  ~Call() override {
    shared_.calls.erase(this);
    if (shared_.stopping && shared_.calls.empty()) shared_.context.stop();
  }

  void start() {
    patience_.expires_after(kHeadPatience);
    patience_.async_wait([weak = weak_from_this()](const ErrorCode& error) {
      const auto self = weak.lock();
      if (!error && self && !self->called_) self->close();
    });
    read_header();
  }

  // The caller is, or is taken to be.
  void gone() {
    ended_ = true;
    close();
    if (called_) context_.TryCancel();
  }

 private:
  // --- from the caller

  void read_header() {
    boost::asio::async_read(socket_, boost::asio::buffer(header_),
                            [self = shared_from_this()](const ErrorCode& error, size_t) {
                              if (error) return self->gone();
                              self->take_header();
                            });
  }

  void take_header() {
    const auto header = decode_call_frame_header(header_);
    const bool expected = header && (header->kind == CallFrameKind::kCall) == !called_ &&
                          header->kind != CallFrameKind::kStatus &&
                          header->kind != CallFrameKind::kReason;
    const size_t most = called_ ? shared_.max_message : kMaxCallText;
    if (!expected || header->size > most) return gone();
    kind_ = header->kind;
    payload_.clear();
    read_payload(header->size);
  }

  void read_payload(size_t left) {
    if (left == 0) return take_payload();
    const size_t had = payload_.size();
    const size_t piece = std::min(left, kPiece);
    payload_.resize(had + piece);
    boost::asio::async_read(
        socket_, boost::asio::buffer(payload_.data() + had, piece),
        [self = shared_from_this(), left = left - piece](const ErrorCode& error, size_t) {
          if (error) return self->gone();
          self->read_payload(left);
        });
  }

  void take_payload() {
    if (kind_ == CallFrameKind::kCall) return begin();
    if (ended_) return read_header();  // nobody listens any more
    if (kind_ == CallFrameKind::kEnd) {
      ended_ = true;
      StartWritesDone();
      return read_header();  // only to see the caller go
    }
    const grpc::Slice slice(payload_.data(), payload_.size());
    to_server_ = grpc::ByteBuffer(&slice, 1);
    StartWrite(&to_server_);
  }

  void begin() {
    const auto head = decode_call_head(payload_);
    if (!head) return gone();
    called_ = true;
    patience_.cancel();
    if (shared_.closed) return tell({unavailable("the daemon is stopping"), ""});
    context_.set_deadline(std::chrono::system_clock::now() +
                          std::chrono::milliseconds(head->timeout_ms));
    call_on_behalf_of(peer_of_socket(socket_.native_handle()), context_);
    alive_ = shared_from_this();
    shared_.stub.PrepareBidiStreamingCall(&context_, head->method, grpc::StubOptions(), this);
    // Until all messages are read. Then nothing more is started, which gRPC would not survive after
    // OnDone(), and the status is the last.
    AddHold();
    StartRead(&from_server_);
    StartCall();
    read_header();
  }

  void close() {
    ErrorCode ignored;
    socket_.close(ignored);
  }

  // --- from the server, on gRPC's threads

  void OnWriteDone(bool ok) override {
    boost::asio::post(shared_.context, [self = shared_from_this(), ok] {
      if (!ok) self->ended_ = true;
      self->read_header();
    });
  }

  void OnReadDone(bool ok) override {
    boost::asio::post(shared_.context, [self = shared_from_this(), ok] {
      if (!ok) {
        self->ended_ = true;
        return self->RemoveHold();
      }
      self->write(message_frame(self->from_server_), [self] {
        self->from_server_.Clear();
        self->StartRead(&self->from_server_);
      });
    });
  }

  void OnDone(const grpc::Status& status) override {
    CallStatus told;
    if (!status.ok()) told.error = from_grpc(status);
    const auto& trailing = context_.GetServerTrailingMetadata();
    const auto notice = trailing.find(kNotice);
    if (notice != trailing.end()) {
      told.notice.assign(notice->second.data(), notice->second.size());
    }
    boost::asio::post(shared_.context,
                      [self = std::move(alive_), told = std::move(told)] { self->tell(told); });
  }

  // The caller reads it and hangs up.
  void tell(const CallStatus& status) {
    ended_ = true;
    Bytes frames = frame(CallFrameKind::kStatus, encode_call_status(status));
    if (status.error) {
      const Bytes reason = frame(CallFrameKind::kReason, as_bytes(encode_reason(*status.error)));
      frames.insert(frames.end(), reason.begin(), reason.end());
    }
    write(std::move(frames), [] {});
  }

  // `then` also when the caller is gone: the call ends by itself, being cancelled.
  template <typename Then>
  void write(Bytes bytes, Then then) {
    to_caller_ = std::move(bytes);
    boost::asio::async_write(
        socket_, boost::asio::buffer(to_caller_),
        [self = shared_from_this(), then = std::move(then)](const ErrorCode&, size_t) { then(); });
  }

  Shared& shared_;
  Socket socket_;
  boost::asio::steady_timer patience_;
  std::array<uint8_t, kCallFrameHeader> header_{};
  CallFrameKind kind_{};
  Bytes payload_;
  Bytes to_caller_;
  bool called_ = false;
  bool ended_ = false;  // the caller has said all, or the server hears no more
  grpc::ClientContext context_;
  grpc::ByteBuffer to_server_;
  grpc::ByteBuffer from_server_;
  std::shared_ptr<Call> alive_;  // from begin() to OnDone()
};

// Who has not hung up by then is cut off.
void PlainCalls::Shared::stop() {
  stopping = true;
  if (calls.empty()) return context.stop();
  last_words.emplace(context, kLastWords);
  last_words->async_wait([this](const ErrorCode&) {
    // A call that goes takes itself out of the set.
    const std::vector<Call*> left(calls.begin(), calls.end());
    for (Call* const call : left) call->gone();
  });
}

PlainCalls::PlainCalls(grpc::Server& server, size_t max_message)
    : shared_(std::make_unique<Shared>(server, max_message)), thread_([shared = shared_.get()] {
        pthread_setname_np(pthread_self(), "shoal-plain");
        const auto guard = boost::asio::make_work_guard(shared->context);
        shared->context.run();
      }) {}

void PlainCalls::close() {
  std::promise<void> closed;
  boost::asio::post(shared_->context, [&] {
    shared_->closed = true;
    closed.set_value();
  });
  closed.get_future().wait();
}

PlainCalls::~PlainCalls() {
  boost::asio::post(shared_->context, [shared = shared_.get()] { shared->stop(); });
  thread_.join();
}

void PlainCalls::take(UniqueFd connection) {
  // Asio copies what it is given to run.
  auto fd = std::make_shared<UniqueFd>(std::move(connection));
  boost::asio::post(shared_->context, [shared = shared_.get(), fd = std::move(fd)] {
    Socket socket(shared->context);
    ErrorCode error;
    socket.assign(boost::asio::local::stream_protocol(), fd->get(), error);
    if (error) return;
    (void)fd->release();
    std::make_shared<Call>(*shared, std::move(socket))->start();
  });
}

}  // namespace shoal
