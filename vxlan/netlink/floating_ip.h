// Floating IPs in the kernel: the addresses that a host holds for the label `shoal.floating`.
//
// Such an address has a full-length prefix, no route, and is deprecated, so the kernel does not
// choose it as a source. Its metric, which has no effect without a route, proves that Shoal added
// it. Its lifetime is short, so it goes when nothing renews it.
#pragma once

#include <vector>

#include "base/types/time.h"
#include "vxlan/netlink/socket.h"

namespace shoal::vxlan {

// "SHFL" in ASCII.
inline constexpr uint32_t kFloatingIpMetric = 0x5348464c;

struct HostAddress {
  int link = 0;
  Prefix prefix;
  bool floating = false;
};

// Returns whether `message` is an RTM_NEWADDR for a floating IP.
bool is_floating_ip(const nlmsghdr* message);
// Returns whether it only reports a new lifetime. NetlinkMonitor drops these notifications.
bool renews_floating_ip(const nlmsghdr* message);
Result<std::vector<HostAddress>> dump_host_addresses(NetlinkSocket& socket);

// Only set `renew` if a dump has just shown the address as floating. Otherwise the call fails if
// the link has the address.
Status put_floating_ip(NetlinkSocket& socket, int link, const Ip& ip, Duration lifetime,
                       bool renew);
// Gives every floating IP this lifetime.
Status renew_floating_ips(NetlinkSocket& socket, Duration lifetime);
// Removes this floating IP from every link, or all floating IPs. Other addresses stay.
Status remove_floating_ips(NetlinkSocket& socket, const std::optional<Ip>& only = {});

}  // namespace shoal::vxlan
