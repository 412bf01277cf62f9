#include "worker/dataplane/wire/connection.h"

#include <sys/eventfd.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>

#include "vxlan/netlink/errno_error.h"

namespace shoal::worker::dataplane {
namespace {

// A peer that leaves this much unread has stopped reading.
constexpr size_t kMaxQueuedBytes = 2 * kMaxPayloadBytes;
// A peer that keeps writing must not keep the polling thread from its timers.
constexpr int kMaxReadsPerTurn = 64;
constexpr size_t kReadBytes = 32 << 10;

struct alignas(cmsghdr) Rights {
  std::array<uint8_t, CMSG_SPACE(kMaxDescriptors * sizeof(int))> bytes{};
};

}  // namespace

sockaddr_un socket_address_in(int run_dir) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = "/proc/self/fd/" + std::to_string(run_dir) + "/" + kSocketName;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  return address;
}

void Connection::send(Frame frame) {
  const std::lock_guard lock(mutex_);
  if (queued_bytes_ > kMaxQueuedBytes || frame.payload.fds.size() > kMaxDescriptors) {
    shutdown(socket_.get(), SHUT_RDWR);
    return;
  }
  Bytes bytes = encode_frame(frame);
  queued_bytes_ += bytes.size();
  queue_.push_back({std::move(bytes), std::move(frame.payload.fds)});
  if (queue_.size() > 1) return;
  write_queue();
  if (!queue_.empty()) eventfd_write(wake_, 1);
}

void Connection::write_queue() {
  while (!queue_.empty()) {
    Outgoing& next = queue_.front();
    iovec part{next.bytes.data() + next.sent, next.bytes.size() - next.sent};
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    Rights rights;
    if (!next.fds.empty()) {
      message.msg_control = rights.bytes.data();
      message.msg_controllen = CMSG_SPACE(next.fds.size() * sizeof(int));
      cmsghdr* const header = CMSG_FIRSTHDR(&message);
      header->cmsg_level = SOL_SOCKET;
      header->cmsg_type = SCM_RIGHTS;
      header->cmsg_len = CMSG_LEN(next.fds.size() * sizeof(int));
      for (size_t i = 0; i < next.fds.size(); ++i) {
        const int fd = next.fds[i].get();
        std::memcpy(CMSG_DATA(header) + i * sizeof fd, &fd, sizeof fd);
      }
    }
    const ssize_t sent = sendmsg(socket_.get(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (sent < 0) {
      shutdown(socket_.get(), SHUT_RDWR);
      queue_.clear();
      queued_bytes_ = 0;
      return;
    }
    next.fds.clear();
    next.sent += static_cast<size_t>(sent);
    if (next.sent < next.bytes.size()) continue;
    queued_bytes_ -= next.bytes.size();
    queue_.pop_front();
  }
}

pollfd Connection::to_poll() {
  const std::lock_guard lock(mutex_);
  return {socket_.get(), static_cast<short>(queue_.empty() ? POLLIN : POLLIN | POLLOUT), 0};
}

Result<bool> Connection::read_some() {
  std::array<uint8_t, kReadBytes> buffer;  // NOLINT: the kernel fills it
  iovec part{buffer.data(), buffer.size()};
  Rights rights;
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = rights.bytes.data();
  message.msg_controllen = rights.bytes.size();
  const ssize_t size = recvmsg(socket_.get(), &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (size < 0) return vxlan::errno_error(errno, "read from the data plane's socket");
  std::vector<UniqueFd> fds;
  const cmsghdr* const header = CMSG_FIRSTHDR(&message);
  if (header != nullptr && header->cmsg_level == SOL_SOCKET && header->cmsg_type == SCM_RIGHTS) {
    for (size_t at = 0; CMSG_LEN(at + sizeof(int)) <= header->cmsg_len; at += sizeof(int)) {
      int fd = -1;
      std::memcpy(&fd, CMSG_DATA(header) + at, sizeof fd);
      fds.emplace_back(fd);
    }
  }
  if (size == 0) return unavailable("the connection was closed");
  if ((message.msg_flags & MSG_CTRUNC) != 0) return resource_exhausted("too many open files");
  reader_.add({buffer.data(), static_cast<size_t>(size)}, std::move(fds));
  return true;
}

Status Connection::exchange(std::vector<Frame>& frames) {
  {
    const std::lock_guard lock(mutex_);
    write_queue();
  }
  for (int reads = 0; reads < kMaxReadsPerTurn; ++reads) {
    if (!SHOAL_TRY(read_some())) break;
    for (;;) {
      std::optional<Frame> frame = SHOAL_TRY(reader_.next());
      if (!frame) break;
      frames.push_back(*std::move(frame));
    }
  }
  return ok_status();
}

}  // namespace shoal::worker::dataplane
