// Decides whether a plan's ingress network is encrypted, and adds runs of `network update` to a
// quarter of the plans. It has dice of its own, so the plans' other steps stay as they are.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// It aims the updates at the steps that the plan already has.
void add_network_updates(uint64_t seed, RunPlan& plan);

}  // namespace shoal::cluster_sim
