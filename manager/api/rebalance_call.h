// Serves control.Cluster/RebalanceServices on the leader. A repeated call is harmless: it finds the
// moves of the first one in progress.
//
// Thread rule: strand.
#pragma once

#include <memory>

#include "manager/api/cluster_call.h"
#include "manager/api/replica.h"

namespace shoal::manager {

void rebalance_services(Replica& replica, const std::shared_ptr<ClusterCall>& call,
                        StatusDone done);

}  // namespace shoal::manager
