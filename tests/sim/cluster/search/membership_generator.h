// Adds the rest of a cluster's life to a quarter of the plans: nodes leave, join and move, and the
// managers are replaced, lost and recovered. It has dice of its own, so the other plans stay as
// they are.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

void add_membership(uint64_t seed, RunPlan& plan);

}  // namespace shoal::cluster_sim
