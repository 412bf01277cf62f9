// The shrinker removes the steps that a failure does not need.
#pragma once

#include <functional>

#include "tests/sim/cluster/search/plan.h"

namespace shoal::cluster_sim {

// `fails` must hold for `plan`. It also holds for the result, but not if any one step or any two
// steps are removed from it.
RunPlan shrink(RunPlan plan, const std::function<bool(const RunPlan&)>& fails);

}  // namespace shoal::cluster_sim
