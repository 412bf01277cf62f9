// Decides which backends of a service this node can use. DNS, VIPs, the routing mesh and floating
// IPs all ask here, and pass PeerLiveness::missing(). No manager is needed for the decision.
//
// Only the backends with the best Reachability are used, and a missing node counts as unreachable.
// A service therefore never loses all of its backends, as in Envoy's panic mode: often this node is
// the isolated one, or only the daemons of the others are down. A backend that is in use stays
// until it is unreachable, so a sound path never moves a client.
//
// The result is always a subset of the current backends, so the leader may stop a task as soon as
// the node has applied the update that removes it. Pure.
#pragma once

#include <set>
#include <span>
#include <vector>

#include "worker/service/peer_reach.h"

namespace shoal::worker {

// The addresses of a service's backends on one network.
struct BackendAddresses {
  std::vector<Ip> usable;
  std::vector<Ip> weighted;  // Each usable address is repeated according to its weight.
  std::vector<Ip> missing;   // These are left out, and cannot answer a pending request.
};

bool has_reachable_backend(const ServiceView& service, const std::set<NodeId>& missing);
// `in_use` is the previous selection. An unproven backend waits for its first probe, unless clients
// would keep the choice that they made meanwhile, as with client affinity or cached DNS answers.
BackendAddresses select_backends(const ServiceView& service, const NetworkId& network,
                                 const std::set<NodeId>& missing, const PeerReach& reach = {},
                                 std::span<const Ip> in_use = {}, bool clients_cache = false);

}  // namespace shoal::worker
