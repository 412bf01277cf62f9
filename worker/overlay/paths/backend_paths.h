// Finds the paths over which this node's load balancers reach backends. Pure.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "worker/service/peer_reach.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

struct BackendPaths {
  std::map<NetworkId, PathTransport> overlays;  // All overlays of the cluster are here.
  std::set<NetworkId> joined;                   // This node has an endpoint on these.
  // The other nodes that have backends, for each overlay on which this node has an endpoint.
  std::map<NetworkId, std::set<NodeId>> peers;
  std::set<PathKey> needed;      // These paths lead to `peers`.
  std::set<PathKey> cut_by_nat;  // These needed paths cannot work, and get no probes.

  // Returns the needed paths of these overlays.
  std::set<PathKey> of(const std::set<NetworkId>& networks) const;
  // Whether `peers` has the node of a remote backend for all of the backend's joined overlays.
  bool covers(const ServiceView::Backend& backend) const;
};

BackendPaths find_backend_paths(const NodeId& self, const Catalogue& catalogue,
                                const std::function<bool(const NetworkId&)>& has_endpoint);

}  // namespace shoal::worker
