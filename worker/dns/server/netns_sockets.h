// The resolver's sockets, opened inside another network namespace.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"

namespace shoal::worker::dns {

class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Fd& operator=(Fd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Fd();

  int get() const { return fd_; }
  int release() { return std::exchange(fd_, -1); }
  bool valid() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
};

struct ResolverSockets {
  Fd udp;
  Fd tcp;  // listening
  uint16_t port = 0;
};

// Opens non-blocking sockets bound to 127.0.0.11 and one port in the namespace of `netns_fd`;
// brings `lo` up when it is down. The work is done by a short-lived thread, because a namespace
// belongs to a thread: the caller's is never touched. kInternal names the step that the system
// refused. `transparent` lets tproxy rules deliver to the sockets.
Result<ResolverSockets> open_resolver_sockets(int netns_fd, bool transparent = false);

// Returns the namespace in which a socket was opened. It needs CAP_NET_ADMIN.
Fd namespace_of(int socket_fd);
bool is_in(int socket_fd, int netns_fd);

// Sets the source address of an IPv4 socket. connect() still chooses the port.
bool bind_source(int socket_fd, const Ip& source);

// As many non-blocking sockets of that namespace, neither bound nor connected, as the system gives.
// Opened by a thread as above.
std::vector<Fd> open_plain_sockets(int netns_fd, int family, int type, size_t count);

}  // namespace shoal::worker::dns
