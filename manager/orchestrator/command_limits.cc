#include "manager/orchestrator/command_limits.h"

#include <algorithm>

namespace shoal::manager {
namespace {

// Returns true if the list was too long for one command.
template <typename Item>
bool truncate(std::vector<Item>& list) {
  if (list.size() <= kMaxTasksAtOnce) return false;
  list.resize(kMaxTasksAtOnce);
  return true;
}

}  // namespace

size_t tasks_that_fit(const std::vector<PlacedTask>& tasks) {
  constexpr size_t kMaxResourceBytes = size_t{256} << 10;
  constexpr size_t kFramingBytes = 16;
  size_t count = 0;
  for (size_t bytes = 0; count < tasks.size() && bytes < kMaxResourceBytes; ++count) {
    for (const GenericResource& unit : tasks[count].generic_resources) {
      bytes += unit.kind.size() + unit.name.size() + kFramingBytes;
    }
  }
  return std::min(count, kMaxTasksAtOnce);
}

void fit_into_one_command(ServicePlan& plan) {
  const bool stops_left = truncate(plan.stop);
  const bool removals_left = truncate(plan.remove);
  const bool adoptions_left = truncate(plan.adopt);
  truncate(plan.start);
  truncate(plan.forget);
  truncate(plan.cancel_moves);
  if (!stops_left && !removals_left && !adoptions_left) return;
  plan.interim = true;
  plan.start.clear();
  plan.update.reset();
}

}  // namespace shoal::manager
