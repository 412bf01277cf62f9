// The part of Exchange that calls the backend and waits for it.
#include <fcntl.h>
#include <sys/eventfd.h>

#include <array>
#include <cerrno>
#include <mutex>

#include "api/backend/audit_rules.h"
#include "api/docker/http/exchange_state.h"
#include "base/rpc/peer_credentials.h"

namespace shoal::api::docker {
namespace {

using ProtoMessage = google::protobuf::Message;
using Waker = std::shared_ptr<const UniqueFd>;

// Calls continue after their client has left, so the number of connections does not bound them.
constexpr size_t kMaxPendingCalls = 4096;
// The backend's own error for a missed deadline says more, so it gets this long to arrive.
constexpr std::chrono::seconds kDeadlineGrace{2};

void wake(const Waker& waker) { eventfd_write(waker->get(), 1); }

void clear_wake(const Waker& waker) {
  eventfd_t ignored = 0;
  eventfd_read(waker->get(), &ignored);
}

Status wait_for_wake(Connection& connection, const Waker& waker, Instant deadline) {
  SHOAL_TRY(connection.wait(0, deadline, {waker->get(), POLLIN, 0}));
  clear_wake(waker);
  return ok_status();
}

// Owns everything that a call uses, because the call may outlive the exchange.
struct PendingCall {
  std::shared_ptr<const ProtoMessage> request;
  std::shared_ptr<ProtoMessage> response;
  std::shared_ptr<const void> memory;
  Waker waker;
  UniqueFd upload;  // The request names this descriptor by its number.
  // The backend's thread writes these two before it sets `done`.
  Status status;
  std::string notice;
  std::atomic<bool> done{false};
};

Status check_access(const Exchange::State& state, rpc::MethodId method) {
  if (!state.filter || rpc::info(method).access == rpc::Access::kRead) return ok_status();
  return permission_denied("this socket is read-only");
}

// Returns the client if the call belongs in the audit trail. Many routes inspect the cluster, but
// only one passes its join tokens on.
std::optional<LocalPeer> audited_peer(Exchange::State& state, rpc::MethodId method,
                                      const ProtoMessage& request) {
  if (method == rpc::MethodId::kInspectCluster && state.target.path != "/swarm") return {};
  if (state.filter || !is_audited(method, request)) return {};
  state.audited = true;
  return peer_of_socket(state.connection.socket());
}

Result<std::shared_ptr<PendingCall>> start_call(Exchange::State& state, rpc::MethodId method,
                                                const std::shared_ptr<const ProtoMessage>& request,
                                                const std::shared_ptr<ProtoMessage>& response,
                                                rpc::Deadline deadline, UniqueFd upload = {}) {
  SHOAL_TRY(check_access(state, method));
  if (*state.server.pending_calls >= kMaxPendingCalls) {
    return unavailable("too many requests are in progress: try again later");
  }
  if (state.connection.is_stopping()) return unavailable("the daemon is stopping");
  // A change is made even if its client has left, but nobody would read the result of a GET.
  if (state.parser.head().method == "GET" && state.connection.is_closed()) {
    return unavailable("the client closed the connection");
  }
  auto pending = std::make_shared<PendingCall>();
  pending->waker = SHOAL_TRY(state.connection.waker());
  pending->request = request;
  pending->response = response;
  pending->memory = state.memory;
  pending->upload = std::move(upload);
  // A wait for a container may last for months, and abandoned ones must not block other requests.
  const auto count = method == rpc::MethodId::kWaitContainer ? nullptr : state.server.pending_calls;
  if (count) ++*count;
  auto call = std::make_shared<rpc::Call>();
  call->method = method;
  call->request = request.get();
  call->response = response.get();
  call->deadline = deadline;
  call->peer = audited_peer(state, method, *request);
  call->done = [pending, count, &notice = call->notice](Status status) {
    if (count) --*count;
    pending->status = std::move(status);
    pending->notice = notice;
    pending->done = true;
    wake(pending->waker);
  };
  state.server.backend->handle(std::move(call));
  return pending;
}

Status finish_call(Exchange::State& state, const PendingCall& call, rpc::Deadline deadline) {
  const Instant until =
      deadline == rpc::kNoDeadline
          ? Instant::max()
          : monotonic_now() + (deadline - std::chrono::system_clock::now()) + kDeadlineGrace;
  while (!call.done) {
    Status woken = wait_for_wake(state.connection, call.waker, until);
    if (woken || call.done) continue;
    if (woken.error().code != ErrorClass::kDeadlineExceeded) return woken;
    return deadline_exceeded(
        "the request timed out, but it may still take effect; to look for the cause, run `shoal "
        "doctor`");
  }
  if (!call.notice.empty()) state.notices.push_back(call.notice);
  return call.status;
}

// Copies the body until it ends or the backend has answered, which `waker` signals.
Status copy_body_to_pipe(Exchange::State& state, const Waker& waker,
                         const std::function<bool()>& is_answered, int pipe, uint64_t& copied) {
  std::vector<char> buffer(kCopyBufferBytes);
  std::span<const char> rest;
  while (true) {
    clear_wake(waker);
    if (is_answered() || (rest.empty() && state.parser.is_done())) return ok_status();
    if (rest.empty()) {
      const Instant deadline = monotonic_now() + kUploadStallTimeout;
      const size_t size = SHOAL_TRY(state.read_body(buffer, deadline, waker->get()));
      rest = {buffer.data(), size};
    }
    const ssize_t written = ::write(pipe, rest.data(), rest.size());
    if (written >= 0) {
      rest = rest.subspan(static_cast<size_t>(written));
      copied += static_cast<uint64_t>(written);
    } else if (errno == EAGAIN || errno == EINTR) {
      SHOAL_TRY(
          state.connection.wait(0, Instant::max(), {pipe, POLLOUT, 0}, {waker->get(), POLLIN, 0}));
    } else {
      return internal_error("cannot pass the request body to the daemon");
    }
  }
}

// A pipe cannot carry an error, and a tar archive that ends between two members looks complete.
// One more byte makes its reader report a truncated archive.
void mark_as_truncated(int pipe, uint64_t copied) {
  constexpr uint64_t kTarBlockBytes = 512;
  if (copied % kTarBlockBytes != 0) return;
  fcntl(pipe, F_SETPIPE_SZ, 2 * fcntl(pipe, F_GETPIPE_SZ));  // The pipe may be full.
  [[maybe_unused]] const ssize_t written = ::write(pipe, "!", 1);
}

struct UploadPipe {
  UniqueFd reader;
  UniqueFd writer;
};

Result<UploadPipe> open_upload_pipe(const std::function<void(const std::string&)>& set_path) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) {
    return unavailable("the daemon has too many open files: try again later");
  }
  set_path("/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(ends[0]));
  return UploadPipe{UniqueFd(ends[0]), UniqueFd(ends[1])};
}

Status upload_body(Exchange::State& state, const Waker& waker,
                   const std::function<bool()>& is_answered, UniqueFd writer) {
  uint64_t copied = 0;
  Status sent = copy_body_to_pipe(state, waker, is_answered, writer.get(), copied);
  if (!sent) mark_as_truncated(writer.get(), copied);
  return sent;
}

// Hands a stream's messages from the backend's threads to the connection's thread, one at a time.
class StreamMailbox final : public rpc::Stream {
 public:
  struct Delivery {
    std::unique_ptr<ProtoMessage> message;
    std::function<void()> written;
    std::optional<Status> end;  // only after the last message
    std::string notice;         // only with the end
  };

  StreamMailbox(std::shared_ptr<const ProtoMessage> own_request, Waker waker, UniqueFd upload)
      : own_request_(std::move(own_request)), upload_(std::move(upload)), waker_(std::move(waker)) {
    request = own_request_.get();
  }

  void write(const ProtoMessage& piece, std::function<void()> written) override {
    std::unique_ptr<ProtoMessage> copy(piece.New());
    copy->CopyFrom(piece);
    const std::lock_guard lock(mutex_);
    if (!waker_ || end_) return;
    message_ = std::move(copy);
    written_ = std::move(written);
    wake(waker_);
  }

  void finish(const Status& status) override {
    const std::lock_guard lock(mutex_);
    if (!waker_ || end_) return;
    end_ = status;
    wake(waker_);
  }

  void set_notice(const std::string& notice) override {
    const std::lock_guard lock(mutex_);
    notice_ = notice;
  }

  void on_gone(std::function<void()> gone) override {
    std::unique_lock lock(mutex_);
    if (waker_) return gone_.swap(gone);
    const bool left = is_gone_;
    lock.unlock();
    if (left) gone();
  }

  bool is_gone() override {
    const std::lock_guard lock(mutex_);
    return is_gone_;
  }

  bool has_delivery() {
    const std::lock_guard lock(mutex_);
    return message_ || end_;
  }

  Delivery take() {
    const std::lock_guard lock(mutex_);
    if (message_) return {std::move(message_), std::exchange(written_, nullptr), std::nullopt, ""};
    return {nullptr, nullptr, end_, end_ ? notice_ : ""};
  }

  // Drops the callbacks, which may own this stream, and cancels the stream unless it has ended.
  void close() {
    std::unique_lock lock(mutex_);
    const bool cancelled = is_gone_ = !end_.has_value();
    waker_.reset();
    message_.reset();
    const std::function<void()> written = std::exchange(written_, nullptr);
    const std::function<void()> gone = std::exchange(gone_, nullptr);
    lock.unlock();
    if (cancelled && gone) gone();
  }

 private:
  const std::shared_ptr<const ProtoMessage> own_request_;
  const UniqueFd upload_;  // The request names this descriptor by its number.
  std::mutex mutex_;       // guards the members below
  Waker waker_;            // null after close()
  std::unique_ptr<ProtoMessage> message_;
  std::function<void()> written_;
  std::function<void()> gone_;
  std::optional<Status> end_;
  std::string notice_;
  bool is_gone_ = false;
};

}  // namespace

const std::vector<std::string>& Exchange::notices() const { return state_.notices; }

rpc::Handler& Exchange::backend() const { return *state_.server.backend; }

Status Exchange::call_untyped(rpc::MethodId method, const std::shared_ptr<const Message>& request,
                              const std::shared_ptr<Message>& response, rpc::Deadline deadline) {
  const auto call = SHOAL_TRY(start_call(state_, method, request, response, deadline));
  return finish_call(state_, *call, deadline);
}

Status Exchange::stream_untyped(rpc::MethodId method, const std::shared_ptr<const Message>& request,
                                const std::function<Status(const Message&)>& take,
                                const std::function<void(const std::string&)>& set_path) {
  SHOAL_TRY(check_access(state_, method));
  UploadPipe pipe;
  if (set_path) pipe = SHOAL_TRY(open_upload_pipe(set_path));
  const Waker waker = SHOAL_TRY(state_.connection.waker());
  const auto mailbox = std::make_shared<StreamMailbox>(request, waker, std::move(pipe.reader));
  mailbox->method = method;
  mailbox->peer = audited_peer(state_, method, *request);
  const auto close = [](StreamMailbox* open) { open->close(); };
  const std::unique_ptr<StreamMailbox, decltype(close)> closer(mailbox.get(), close);
  backend().open(mailbox);
  if (set_path) {
    const auto is_answered = [&mailbox] { return mailbox->has_delivery(); };
    SHOAL_TRY(upload_body(state_, waker, is_answered, std::move(pipe.writer)));
  }
  while (true) {
    const StreamMailbox::Delivery delivery = mailbox->take();
    if (!delivery.notice.empty()) state_.notices.push_back(delivery.notice);
    if (delivery.end) return *delivery.end;
    if (!delivery.message) {
      SHOAL_TRY(wait_for_wake(state_.connection, waker, Instant::max()));
      continue;
    }
    SHOAL_TRY(take(*delivery.message));
    if (state_.connection.is_stopping()) return unavailable("the daemon is stopping");
    if (delivery.written) delivery.written();
  }
}

Status Exchange::upload_untyped(rpc::MethodId method, const std::shared_ptr<const Message>& request,
                                const std::shared_ptr<Message>& response,
                                const std::function<void(const std::string&)>& set_path) {
  UploadPipe pipe = SHOAL_TRY(open_upload_pipe(set_path));
  const auto call = SHOAL_TRY(
      start_call(state_, method, request, response, rpc::kNoDeadline, std::move(pipe.reader)));
  const auto is_answered = [&call] { return call->done.load(); };
  SHOAL_TRY(upload_body(state_, call->waker, is_answered, std::move(pipe.writer)));
  return finish_call(state_, *call, rpc::kNoDeadline);
}

}  // namespace shoal::api::docker
