// Lists and aborts the open flows of a workload, through sock_diag and ctnetlink. Each call opens
// its own sockets and blocks, so any thread may call at any time.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "vxlan/model/flows.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::vxlan {

// Lists the flows on all interfaces of a workload's namespace, from its conntrack entries and its
// sockets. This takes some milliseconds.
Result<std::vector<OpenFlow>> list_open_flows(const NamespaceFd& workload);
// Lists the ports of the unconnected UDP sockets, except for ephemeral ones.
Result<std::vector<uint16_t>> list_udp_server_ports(const NamespaceFd& workload);
// For each protocol and port with a server, this says whether one listens on IPv6. Servers on
// loopback addresses do not count.
using ServerPorts = std::map<std::pair<uint8_t, uint16_t>, bool>;
Result<ServerPorts> list_server_ports(const NamespaceFd& workload);
// Aborts the sockets of TCP connections, which sends a reset to each peer. A socket that is gone is
// no error. kUnimplemented if the kernel lacks CONFIG_INET_DIAG_DESTROY.
Status abort_connections(const NamespaceFd& workload, const std::vector<OpenFlow>& flows);

}  // namespace shoal::vxlan
