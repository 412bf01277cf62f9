// Decides which backends of a service this node can use. DNS, VIPs, the routing mesh and floating
// IPs all ask here, and pass PeerLiveness::missing().
//
// A backend on a missing node is left out, and returns with its node. No manager is needed for
// that. If this would leave out every backend, none is left out: often this node is the isolated
// one, or only the daemons of the others are down. Pure.
#pragma once

#include <set>
#include <vector>

#include "worker/session/messages.h"

namespace shoal::worker {

// The addresses of a service's backends on one network.
struct BackendAddresses {
  std::vector<Ip> usable;
  std::vector<Ip> weighted;  // Each usable address is repeated according to its weight.
  std::vector<Ip> missing;   // These are left out.
};

bool has_reachable_backend(const ServiceView& service, const std::set<NodeId>& missing);
BackendAddresses select_backends(const ServiceView& service, const NetworkId& network,
                                 const std::set<NodeId>& missing);

}  // namespace shoal::worker
