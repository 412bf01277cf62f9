// Describes the holders of an overlay's reserved addresses to users. Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "worker/session/catalogue.h"
#include "worker/types/state.h"

namespace shoal::worker {

// Returns one sentence for each reserved address. `holders` is null if this node has no endpoint
// on the network.
std::vector<std::string> describe_floating_addresses(const manager::Network& network,
                                                     const std::vector<FloatingAddress>* holders,
                                                     const Catalogue& catalogue,
                                                     const std::set<NodeId>& missing);

}  // namespace shoal::worker
