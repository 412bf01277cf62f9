#include "node/routes/step_stream.h"

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

namespace shoal::node {
namespace {

// A relayed response has at most 1 MiB, and four relayed requests can carry this much.
constexpr int kStreamChunkBytes = 960 << 10;
// A client that was killed must not leave a step behind.
constexpr std::chrono::minutes kMaxStreamIdleTime(1);

}  // namespace

Result<std::shared_ptr<StepStream>> StepStream::open(std::string name, UniqueFd& peer) {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return resource_exhausted(std::string("cannot create a socket pair: ") + std::strerror(errno));
  }
  // A large buffer lets the step work while a call is under way. A smaller one is only slower.
  for (const int end : ends) {
    setsockopt(end, SOL_SOCKET, SO_SNDBUFFORCE, &kStreamChunkBytes, sizeof kStreamChunkBytes);
  }
  peer = UniqueFd(ends[1]);
  return std::make_shared<StepStream>(std::move(name), UniqueFd(ends[0]));
}

StepStream::StepStream(std::string name, UniqueFd socket)
    : name_(std::move(name)), socket_(std::move(socket)) {}

bool StepStream::wait_for(int16_t event, Clock::time_point end) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(end - Clock::now()).count();
  pollfd wanted{socket_.get(), event, 0};
  return left > 0 && poll(&wanted, 1, static_cast<int>(left)) > 0;
}

std::optional<std::string> StepStream::read(std::chrono::milliseconds limit) {
  used_ = Clock::now();
  if (!wait_for(POLLIN, Clock::now() + limit)) return std::string();
  std::string data(kStreamChunkBytes, '\0');
  const ssize_t size = recv(socket_.get(), data.data(), data.size(), MSG_DONTWAIT);
  if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR)) return std::nullopt;
  data.resize(size < 0 ? 0 : static_cast<size_t>(size));
  return data;
}

std::optional<size_t> StepStream::write(std::string_view data, std::chrono::milliseconds limit) {
  used_ = Clock::now();
  const Clock::time_point end = Clock::now() + limit;
  size_t written = 0;
  while (written < data.size() && wait_for(POLLOUT, end)) {
    const std::string_view rest = data.substr(written);
    const ssize_t size = send(socket_.get(), rest.data(), rest.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size < 0 && errno != EAGAIN && errno != EINTR) return std::nullopt;
    if (size > 0) written += static_cast<size_t>(size);
  }
  return written;
}

void StepStream::close() { shutdown(socket_.get(), SHUT_WR); }

void StepStream::abort() { shutdown(socket_.get(), SHUT_RDWR); }

void StepStream::abort_if_idle() {
  if (Clock::now() - used_.load() > kMaxStreamIdleTime) abort();
}

}  // namespace shoal::node
