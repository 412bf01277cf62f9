// The decisions that depend on the cluster version (model/cluster_version.h). Only the leader makes
// them. apply() must not call these functions, because their answers depend on the program.
#pragma once

#include <string_view>

#include "manager/store/store.h"
#include "model/cluster_version.h"

namespace shoal::manager {

// Returns the stored version, or the oldest supported one if that is higher. Before `init`, it
// returns the version of this program.
uint32_t cluster_version(const Store& store);

// The one gate for a feature that needs all nodes. `feature` is the subject of the error message,
// which names the nodes to upgrade.
Status require_version(const Store& store, ClusterVersion version, std::string_view feature);

// Refuses a node that is too old for a session or a join, and says what to install.
Status check_node_version(const Store& store, const NodeDescription& node);

// Returns whether the cluster version is below this program's, although no node is.
bool can_raise_version(const Store& store);

}  // namespace shoal::manager
