// The servers and connections of vip_test.cc.
#pragma once

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <chrono>
#include <cstring>

#include "tests/netns/probe.h"

namespace shoal::testing::vip_sockets {

inline constexpr uint16_t kPort = 80;
inline constexpr std::chrono::milliseconds kAtOnce{300};  // A refusal is faster than this.

inline bool ready(const vxlan::UniqueFd& fd, short events, std::chrono::milliseconds timeout) {
  pollfd waited{fd.get(), events, 0};
  return poll(&waited, 1, static_cast<int>(timeout.count())) == 1 && (waited.revents & events) != 0;
}

inline Ip ip_of(const sockaddr_storage& address) {
  if (address.ss_family == AF_INET) {
    const auto& in = reinterpret_cast<const sockaddr_in&>(address);
    return Ip::v4(ntohl(in.sin_addr.s_addr));
  }
  const auto& in6 = reinterpret_cast<const sockaddr_in6&>(address);
  std::array<uint8_t, 16> bytes{};
  std::memcpy(bytes.data(), &in6.sin6_addr, bytes.size());
  return Ip::v6(bytes);
}

inline vxlan::UniqueFd listening(const vxlan::NamespaceFd& space, const Ip& ip, int type) {
  vxlan::UniqueFd fd = open_socket(space, ip, type | SOCK_NONBLOCK, 0);
  SocketAddress address = to_sockaddr(ip, kPort);
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  EXPECT_EQ(bind(fd.get(), address.get(), address.size), 0) << strerror(errno);
  if (type == SOCK_STREAM) {
    EXPECT_EQ(listen(fd.get(), 4096), 0);
  }
  return fd;
}

// One task's address, with a server on it.
struct Task {
  Task(const vxlan::NamespaceFd& space, const Ip& address)
      : ip(address),
        tcp(listening(space, address, SOCK_STREAM)),
        udp(listening(space, address, SOCK_DGRAM)) {}

  Ip ip;
  vxlan::UniqueFd tcp;
  vxlan::UniqueFd udp;
};

struct Reached {
  Ip task;
  Ip client;  // as the task sees it
  vxlan::UniqueFd from;
  vxlan::UniqueFd at;
};

}  // namespace shoal::testing::vip_sockets
