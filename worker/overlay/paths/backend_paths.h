// Finds the paths over which this node's load balancers reach backends. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "worker/service/peer_reach.h"
#include "worker/session/catalogue.h"
#include "worker/types/state.h"

namespace shoal::worker {

struct BackendPaths {
  std::map<NetworkId, PathTransport> overlays;  // This node has an endpoint on these.
  // The other nodes that have backends, for each overlay on which this node has an endpoint.
  std::map<NetworkId, std::set<NodeId>> peers;
  std::set<PathKey> needed;      // These paths lead to `peers`.
  std::set<PathKey> cut_by_nat;  // These needed paths cannot work, and get no probes.
  std::optional<Site> site;      // It is this node's, and is set while any node is behind NAT.

  // Adds the paths to a remote backend. Returns those that are new for one of its overlays.
  std::vector<PathKey> add(const ServiceView::Backend& backend, const Catalogue& catalogue);
  // Returns false if the node was a peer on that overlay already.
  bool add(const NetworkId& network, const NodeId& node, const Catalogue& catalogue);
  // Whether the path leads to a backend on one of these overlays.
  bool serves(const PathKey& path, const std::set<NetworkId>& networks) const;
};

// `joined` are the networks on which this node has an endpoint.
std::map<NetworkId, PathTransport> overlays_among(const std::vector<NetworkId>& joined,
                                                  const Catalogue& catalogue);
BackendPaths find_backend_paths(const NodeId& self, const Catalogue& catalogue,
                                const std::vector<NetworkId>& joined);

}  // namespace shoal::worker
