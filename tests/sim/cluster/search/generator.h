// The generator turns a seed into a plan. It has random numbers of its own and never looks at a
// cluster, so no change of the product changes the plan of a seed.
//
// Each seed turns on only a few kinds of faults and events. With all of them in every run, one
// would hide the effects of another.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// The cluster has between 3 and `max_hosts` hosts, including those that join later.
RunPlan generate_plan(uint64_t seed, uint32_t max_hosts);

}  // namespace shoal::cluster_sim
