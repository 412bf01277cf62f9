// Small read-only questions to the kernel.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "proto/agent_trace.pb.h"
#include "vxlan/netlink/socket.h"

namespace shoal::diagnose {

struct RouteQuery {
  Ip destination;
  std::optional<Ip> source;
  int arrives_on = 0;  // With an interface index, the lookup is that of a forwarded packet.
};
struct RouteAnswer {
  bool local = false;  // The namespace has the address itself.
  int link = 0;
  std::optional<Ip> gateway;
  std::optional<Ip> source;
  uint32_t mtu = 0;  // 0: that of the link
};
Result<RouteAnswer> look_up_route(vxlan::NetlinkSocket& socket, const RouteQuery& query);

// An entry of the ARP or ND cache. It has no MAC while the neighbor does not answer.
struct CachedNeighbor {
  std::optional<Mac> mac;
  bool permanent = false;
};
std::optional<CachedNeighbor> look_up_neighbor(vxlan::NetlinkSocket& socket, int link,
                                               const Ip& address);

// The functions below work in the calling thread's network namespace.

// Returns the addresses that were needed within `period`, and do not answer ARP or ND.
Result<std::vector<Ip>> list_silent_neighbors(Duration period);

// `key` is a path below /proc/sys/net. Returns nothing if the key does not exist.
std::optional<bool> is_sysctl_set(const std::string& key);
// Tells whether "table inet shoal" masquerades packets from this source.
bool is_masqueraded(const Ip& source);
// Fills in all fields, with the UDP errors of this namespace.
agent::ReceiveCounters read_receive_counters();

}  // namespace shoal::diagnose
