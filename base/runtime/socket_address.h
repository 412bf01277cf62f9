// SocketAddress is a HostPort in the form that the socket calls take.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cstring>

#include "base/types/ip.h"

namespace shoal {

struct SocketAddress {
  sockaddr_in6 storage{};  // or a sockaddr_in at its beginning
  socklen_t size = 0;

  static SocketAddress of(const HostPort& address) {
    SocketAddress made;
    if (address.ip.is_v4()) {
      sockaddr_in v4{.sin_family = AF_INET, .sin_port = htons(address.port)};
      std::memcpy(&v4.sin_addr, address.ip.bytes().data(), sizeof v4.sin_addr);
      std::memcpy(&made.storage, &v4, sizeof v4);
      made.size = sizeof v4;
    } else {
      made.storage = {.sin6_family = AF_INET6, .sin6_port = htons(address.port)};
      std::memcpy(&made.storage.sin6_addr, address.ip.bytes().data(), sizeof(in6_addr));
      made.size = sizeof made.storage;
    }
    return made;
  }

  HostPort host_port() const {
    if (storage.sin6_family == AF_INET6) {
      return {Ip::v6(std::to_array(storage.sin6_addr.s6_addr)), ntohs(storage.sin6_port)};
    }
    sockaddr_in v4{};
    std::memcpy(&v4, &storage, sizeof v4);
    return {Ip::v4(ntohl(v4.sin_addr.s_addr)), ntohs(v4.sin_port)};
  }

  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }

  friend bool operator==(const SocketAddress& a, const SocketAddress& b) {
    return a.size == b.size && std::memcmp(&a.storage, &b.storage, a.size) == 0;
  }
};

}  // namespace shoal
