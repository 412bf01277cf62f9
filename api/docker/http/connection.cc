#include "api/docker/http/connection.h"

#include <linux/sockios.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>

namespace shoal::api::docker {
namespace {

constexpr size_t kMinReceiveBytes = 2U << 10;
constexpr size_t kMaxReceiveBytes = 32U << 10;
constexpr std::chrono::seconds kLingerTimeout{10};
constexpr std::chrono::milliseconds kReadWaitTimeout{250};

Error client_gone() { return unavailable("the client closed the connection"); }
Error daemon_stopping() { return unavailable("the daemon is stopping"); }

}  // namespace

Instant monotonic_now() { return Instant{} + std::chrono::steady_clock::now().time_since_epoch(); }

bool Connection::is_stopping() const {
  pollfd stopping{stopping_, POLLIN, 0};
  return poll(&stopping, 1, 0) > 0;
}

bool Connection::is_closed() const {
  pollfd client{socket(), 0, 0};
  return poll(&client, 1, 0) > 0;
}

void Connection::shrink() {
  input_.erase(0, std::exchange(consumed_, 0));
  input_.shrink_to_fit();
}

Result<bool> Connection::receive(Instant deadline, int interrupt) {
  // The wait comes first, so that a client that sends without pause cannot outlast the deadline.
  SHOAL_TRY(wait(POLLIN, deadline, {interrupt, POLLIN, 0}));
  int available = 0;
  ioctl(socket(), SIOCINQ, &available);
  const size_t room =
      std::clamp(static_cast<size_t>(available), kMinReceiveBytes, kMaxReceiveBytes);
  input_.erase(0, std::exchange(consumed_, 0));
  const size_t had = input_.size();
  input_.resize(had + room);
  const ssize_t received = recv(socket(), input_.data() + had, room, MSG_DONTWAIT);
  const bool failed = received < 0 && errno != EAGAIN && errno != EINTR;
  input_.resize(had + static_cast<size_t>(std::max<ssize_t>(received, 0)));
  if (failed) return client_gone();
  return received != 0;
}

Status Connection::send(std::string_view& bytes, Duration stall) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(socket(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent >= 0) {
      bytes.remove_prefix(static_cast<size_t>(sent));
    } else if (errno == EAGAIN || errno == EINTR) {
      SHOAL_TRY(wait(POLLOUT, monotonic_now() + stall));
    } else {
      return client_gone();
    }
  }
  return ok_status();
}

// The kernel has no event for an empty send queue, so this polls.
void Connection::wait_until_read() {
  const Instant deadline = monotonic_now() + kReadWaitTimeout;
  int unread = 0;
  for (Duration pause = std::chrono::microseconds(50);
       ioctl(socket(), SIOCOUTQ, &unread) == 0 && unread > 0 && monotonic_now() < deadline;
       pause += pause / 2) {
    const Status waited = wait(0, std::min(deadline, monotonic_now() + pause));
    if (!waited && waited.error().code != ErrorClass::kDeadlineExceeded) return;
  }
}

void Connection::linger() {
  shutdown(socket(), SHUT_WR);
  const Instant deadline = monotonic_now() + kLingerTimeout;
  while (true) {
    consume(input().size());
    const Result<bool> more = receive(deadline);
    if (!more || !*more) return;
  }
}

Status Connection::wait(short events, Instant deadline, pollfd first, pollfd second) {
  std::array<pollfd, 4> watched{{{stopping_, POLLIN, 0}, {socket(), events, 0}, first, second}};
  while (true) {
    const int64_t left = (deadline - monotonic_now()).count();
    if (left <= 0) return deadline_exceeded("timed out waiting for the client");
    const timespec timeout{left / std::nano::den, left % std::nano::den};
    const int ready = ppoll(watched.data(), watched.size(),
                            deadline == Instant::max() ? nullptr : &timeout, nullptr);
    if (ready < 0 && errno != EINTR) return internal_error("cannot wait for the client");
    if (ready <= 0) continue;
    if (watched[0].revents != 0) return daemon_stopping();
    // A client may close after it has sent a whole request, which must still be read.
    const bool readable = (watched[1].revents & POLLIN) != 0;
    if (!readable && (watched[1].revents & (POLLHUP | POLLERR)) != 0) return client_gone();
    return ok_status();
  }
}

Result<std::shared_ptr<const UniqueFd>> Connection::waker() {
  if (waker_) return waker_;
  UniqueFd created(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!created.valid()) return unavailable("the daemon has too many open files: try again later");
  waker_ = std::make_shared<const UniqueFd>(std::move(created));
  return waker_;
}

}  // namespace shoal::api::docker
