// Adds a database and runs of `service move` to about a quarter of the plans, and lets some other
// services leave their data. It has dice of its own, so the plans' other steps stay as they are.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// Call it after the other generators, because it aims the moves at their steps.
void add_moves(uint64_t seed, RunPlan& plan);

}  // namespace shoal::cluster_sim
