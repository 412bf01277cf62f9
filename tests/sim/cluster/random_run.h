// A random run forms the cluster of a plan, carries out the plan's steps, and has them judged.
#pragma once

#include "tests/sim/cluster/engine/world.h"
#include "tests/sim/cluster/report.h"
#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// Report::seen also counts each action that took effect. Throws SetUpFailed.
Report run_plan(World& world, const RunPlan& plan);

}  // namespace shoal::cluster_sim
