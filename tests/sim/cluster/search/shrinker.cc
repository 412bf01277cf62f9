#include "tests/sim/cluster/search/shrinker.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace shoal::cluster_sim {
namespace {

using Fails = std::function<bool(const RunPlan&)>;

RunPlan without(RunPlan plan, ptrdiff_t first, ptrdiff_t end) {
  plan.steps.erase(plan.steps.begin() + first, plan.steps.begin() + end);
  return plan;
}

// It begins at the end, because a run without its last steps is shorter and otherwise the same.
bool remove_chunks(RunPlan& plan, ptrdiff_t size, const Fails& fails) {
  const size_t before = plan.steps.size();
  for (ptrdiff_t end = std::ssize(plan.steps); end > 0; end -= size) {
    RunPlan shorter = without(plan, std::max<ptrdiff_t>(end - size, 0), end);
    if (fails(shorter)) plan = std::move(shorter);
  }
  return plan.steps.size() < before;
}

// Two steps may undo each other, as a drain and an activation do.
bool remove_pair(RunPlan& plan, const Fails& fails) {
  for (ptrdiff_t second = 1; second < std::ssize(plan.steps); ++second) {
    for (ptrdiff_t first = 0; first < second; ++first) {
      RunPlan shorter = without(without(plan, second, second + 1), first, first + 1);
      if (!fails(shorter)) continue;
      plan = std::move(shorter);
      return true;
    }
  }
  return false;
}

}  // namespace

RunPlan shrink(RunPlan plan, const std::function<bool(const RunPlan&)>& fails) {
  for (ptrdiff_t size = std::ssize(plan.steps) / 2; size > 1; size /= 2) {
    remove_chunks(plan, size, fails);
  }
  for (bool shorter = true; shorter;) {
    shorter = remove_chunks(plan, 1, fails) || remove_pair(plan, fails);
  }
  return plan;
}

}  // namespace shoal::cluster_sim
