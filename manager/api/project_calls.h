// Serves the calls of control.Cluster for the releases of projects. A repeated call is harmless.
//
// Thread rule: strand.
#pragma once

#include <memory>

#include "manager/api/cluster_call.h"
#include "manager/api/replica.h"

namespace shoal::manager {

Status answer_releases(const Store& store, const ClusterCall& call);
void serve_release_step(Replica& replica, const std::shared_ptr<ClusterCall>& call,
                        StatusDone done);

}  // namespace shoal::manager
