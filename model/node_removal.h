// The error with which a leader reports to a node that the node was removed.
#pragma once

#include <string>

#include "base/types/error_reason.h"
#include "model/objects.h"

namespace shoal::manager {

// The node stops its tasks when it receives this error. So the cluster must have recorded the
// removal. A node that the cluster merely does not know may have joined after a restored backup.
inline Error node_removed_error(const NodeId& node, const Cluster& cluster) {
  return permission_denied("node " + node.str() +
                           " was removed from the cluster: run `shoal leave --force` on it, and "
                           "join it again")
      .because(ErrorReason::kNodeRemoved, std::to_string(cluster.generation));
}

}  // namespace shoal::manager
