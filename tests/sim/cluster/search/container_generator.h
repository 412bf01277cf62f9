// The part of the generator that plans standalone containers. It has random numbers of its own, so
// a change of this part leaves a seed's services and their faults as they are.
#pragma once

#include <cstdint>

#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// Adds containers, their events and further faults to half of all seeds' plans. The caller sorts
// and numbers the steps.
void add_containers(uint64_t seed, RunPlan& plan);

}  // namespace shoal::cluster_sim
