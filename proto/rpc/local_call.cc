#include "proto/rpc/local_call.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>

#include "base/codec/reason_codec.h"
#include "base/types/error_reason.h"

namespace shoal::rpc {
namespace {

constexpr time_t kQueuePatienceSeconds = 5;
// The daemon ends a call in time; this is for one that does not.
constexpr Duration kGrace = std::chrono::seconds(5);
constexpr size_t kFlushAt = 1U << 20;
// Of an answer: more than a daemon's whole state.
constexpr uint32_t kMaxMessage = 1U << 30;
// The daemon closes the connection without an answer when a request is larger.
constexpr size_t kMaxRequestBytes = 4U << 20;
// The reason follows the status in the same write, so this only bounds a daemon that hangs.
constexpr Duration kReasonTimeout = std::chrono::seconds(1);

Instant now() {
  return Instant{} +
         std::chrono::duration_cast<Duration>(std::chrono::steady_clock::now().time_since_epoch());
}

Error refusal(const std::string& socket, int code, const Remedies& remedies) {
  const std::string failure =
      "cannot connect to the Shoal daemon at " + socket + ": " + std::strerror(code);
  const auto unreachable = [&failure](const std::string& remedy) {
    return unavailable(failure + remedy).because(ErrorReason::kDaemonUnreachable, failure);
  };
  switch (code) {
    case EACCES:
    case EPERM:
      return permission_denied(failure +
                               "; use sudo, or join the \"shoal\" group (which is equal to root "
                               "access) and log in again");
    case ENOENT:
    case ENOTDIR:
      return unreachable(std::string("; start the daemon with `systemctl start shoald`") +
                         remedies.socket);
    case ECONNREFUSED:
      return unreachable("; start the daemon with `systemctl start shoald`");
    case EAGAIN:
      return unreachable(
          "; the daemon is not accepting connections: try again, or check `journalctl -u shoald`");
    default:
      return unreachable("");
  }
}

}  // namespace

Result<LocalCall> LocalCall::open(const std::string& socket, const std::string& method,
                                  uint32_t timeout_seconds, Remedies remedies) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (socket.size() >= sizeof address.sun_path) return refusal(socket, ENAMETOOLONG, remedies);
  std::copy(socket.begin(), socket.end(), address.sun_path);
  UniqueFd connection(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval patience{.tv_sec = kQueuePatienceSeconds, .tv_usec = 0};
  (void)setsockopt(connection.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  if (!connection.valid() ||
      connect(connection.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return refusal(socket, errno, remedies);
  }
  LocalCall call(std::move(connection), socket, timeout_seconds, remedies);
  call.append(CallFrameKind::kCall, encode_call_head({method, timeout_seconds * 1000}));
  return call;
}

LocalCall::LocalCall(UniqueFd connection, std::string socket, uint32_t timeout_seconds,
                     Remedies remedies)
    : connection_(std::move(connection)),
      socket_(std::move(socket)),
      timeout_seconds_(timeout_seconds),
      remedies_(remedies),
      until_(now() + std::chrono::seconds(timeout_seconds) + kGrace) {}

void LocalCall::restart_timeout(uint32_t seconds) {
  timeout_seconds_ = seconds;
  until_ = now() + std::chrono::seconds(seconds) + kGrace;
}

void LocalCall::append(CallFrameKind kind, ByteView payload) {
  const auto header = encode_call_frame_header({kind, static_cast<uint32_t>(payload.size())});
  unsent_.insert(unsent_.end(), header.begin(), header.end());
  unsent_.insert(unsent_.end(), payload.begin(), payload.end());
  if (unsent_.size() >= kFlushAt) flush();
}

void LocalCall::send(const google::protobuf::MessageLite& message) {
  const std::string bytes = message.SerializeAsString();
  if (bytes.size() > kMaxRequestBytes) oversized_ = bytes.size();
  if (oversized_ == 0) append(CallFrameKind::kMessage, as_bytes(bytes));
}

void LocalCall::end() {
  if (oversized_ != 0) return;
  append(CallFrameKind::kEnd, {});
  flush();
}

void LocalCall::flush() {
  for (size_t sent = 0; sent < unsent_.size();) {
    const ssize_t some =
        ::send(connection_.get(), unsent_.data() + sent, unsent_.size() - sent, MSG_NOSIGNAL);
    if (some < 0 && errno == EINTR) continue;
    if (some < 0) break;  // what the daemon said before is still to be read
    sent += static_cast<size_t>(some);
  }
  unsent_.clear();
}

Error LocalCall::late() const {
  return deadline_exceeded("the daemon did not answer within " + std::to_string(timeout_seconds_) +
                           " s: check `shoal status`" + remedies_.timeout);
}

Error LocalCall::lost(const std::string& why) const {
  return deadline_exceeded("the connection to the daemon at " + socket_ + " was lost (" + why +
                           "): the request may or may not have taken effect");
}

Status LocalCall::read(uint8_t* to, size_t size) {
  while (size > 0) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until_ - now()).count();
    if (left <= 0) return late();
    pollfd ready{.fd = connection_.get(), .events = POLLIN, .revents = 0};
    if (poll(&ready, 1, static_cast<int>(std::min<int64_t>(left, INT32_MAX))) <= 0) continue;
    const ssize_t some = recv(connection_.get(), to, size, 0);
    if (some < 0 && errno == EINTR) continue;
    if (some <= 0) return lost(some == 0 ? "closed by the daemon" : std::strerror(errno));
    to += some;
    size -= static_cast<size_t>(some);
  }
  return ok_status();
}

Result<bool> LocalCall::receive(google::protobuf::MessageLite& message) {
  if (oversized_ != 0) {
    return invalid_argument("the request is too large: " + std::to_string(oversized_) +
                            " bytes (the limit is " + std::to_string(kMaxRequestBytes) + ")");
  }
  std::array<uint8_t, kCallFrameHeader> bytes{};
  SHOAL_TRY(read(bytes.data(), bytes.size()));
  const auto header = decode_call_frame_header(bytes);
  if (!header || header->size > kMaxMessage) {
    return unavailable(
        "the daemon at " + socket_ +
        " uses an incompatible protocol version: restart it with `systemctl restart shoald`");
  }
  Bytes payload(header->size);
  SHOAL_TRY(read(payload.data(), payload.size()));
  if (header->kind == CallFrameKind::kMessage) {
    if (message.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return true;
    return data_loss("cannot decode the daemon's response");
  }
  auto status = decode_call_status(payload);
  if (header->kind != CallFrameKind::kStatus || !status) {
    return data_loss("cannot decode the daemon's response");
  }
  notice_ = std::move(status->notice);
  if (!status->error) return false;
  const Error error = read_reason(std::move(*status->error));
  if (error.reason == ErrorReason::kUnknownMethod) {
    return unimplemented("the daemon at " + socket_ +
                         " is older than this command and does not support the request: finish the "
                         "upgrade with `systemctl restart shoald`");
  }
  return error.reason == ErrorReason::kCallTimedOut ? late() : error;
}

Error LocalCall::read_reason(Error error) {
  until_ = now() + kReasonTimeout;
  std::array<uint8_t, kCallFrameHeader> bytes{};
  const auto header =
      read(bytes.data(), bytes.size()) ? decode_call_frame_header(bytes) : std::nullopt;
  if (header && header->kind == CallFrameKind::kReason && header->size <= kMaxCallText) {
    Bytes payload(header->size);
    if (read(payload.data(), payload.size())) {
      return with_encoded_reason(std::move(error), std::string(payload.begin(), payload.end()));
    }
  }
  return error;
}

}  // namespace shoal::rpc
