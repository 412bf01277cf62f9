// What follows for this node from the nodes that are behind NAT (model/nat.h): the part of each
// node in the tunnel, the virtual network, and the warnings. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/health_warning.h"
#include "model/objects.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

using NodesById = std::map<NodeId, manager::Node>;

// The TAP device in the host's namespace that has the node's virtual address.
inline constexpr std::string_view kVirtualLinkName = "shoal_nat";

// Returns whether any node is reached at its virtual address.
bool uses_virtual_addresses(const NodesById& nodes);
// `in_use` is the result of uses_virtual_addresses(). A node behind NAT that has no virtual address
// is treated like any other.
Site site_of(const manager::Node& node, bool in_use);
// Only the tunnel crosses NAT. Nodes behind one router are taken to share a LAN.
inline bool nat_separates(const Site& a, const Site& b) { return a.nat_address != b.nat_address; }

// The network that carries gossip to and from the nodes behind NAT.
struct VirtualNetwork {
  Ip address;
  std::vector<Ip> neighbors;  // sorted
  TunnelNetwork tunnel;

  friend bool operator==(const VirtualNetwork&, const VirtualNetwork&) = default;
};

// Gossip's datagrams fit into it, and so does it into the tunnel on all but the narrowest paths.
inline constexpr uint32_t kVirtualMtu = 1280;

Mac virtual_mac(const Ip& address);
// `link_mtu` is that of the link with the data path address.
std::optional<VirtualNetwork> plan_virtual_network(const WorkerState& state, uint32_t link_mtu);

// Returns the warnings about `self` behind NAT.
std::vector<HealthWarning> nat_warnings(const NodesById& nodes, const NodeId& self);
// Returns the warning of a node that reaches the relays with these hostnames only over TCP.
HealthWarning tcp_path_warning(const std::set<std::string>& relays, uint16_t tunnel_port,
                               bool behind_nat);
// Returns a warning for each of `networks` that does not use the tunnel, and has an endpoint
// on a node that only the tunnel reaches.
std::vector<HealthWarning> cut_network_warnings(const NodesById& nodes, const NodeId& self,
                                                const std::vector<OverlayNetwork>& networks,
                                                const SharedList<RemoteEndpoint>& remotes);

}  // namespace shoal::worker
