// A run in which the seed chooses the cluster, its services, the operator's changes and the faults.
#pragma once

#include <cstddef>

#include "tests/sim/cluster/engine/world.h"
#include "tests/sim/cluster/report.h"

namespace shoal::cluster_sim {

// The cluster has between 3 and `max_hosts` hosts. Throws SetUpFailed.
Report run_random(World& world, size_t max_hosts);

}  // namespace shoal::cluster_sim
