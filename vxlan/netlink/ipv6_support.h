// Whether the kernel has IPv6. A kernel booted with ipv6.disable=1 has no IPv6 sockets, addresses,
// routes, rules or sysctls in any namespace. The disable_ipv6 sysctl is different: it applies to
// single interfaces, and Shoal sets it on those that it creates.
#pragma once

#include <sys/socket.h>

#include <cerrno>

#include "base/runtime/unique_fd.h"

namespace shoal::vxlan {

inline constexpr char kNoIpv6[] =
    "IPv6 is disabled in this host's kernel: use a network without IPv6, or boot without "
    "ipv6.disable=1";

inline bool kernel_has_ipv6() {
  static const bool has_ipv6 = [] {
    const UniqueFd probe(socket(AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return probe.valid() || errno != EAFNOSUPPORT;
  }();
  return has_ipv6;
}

}  // namespace shoal::vxlan
