// TaskCore's answer to a restored or forced cluster; see task_core.h.
#include "worker/tasks/task_core.h"

namespace shoal::worker {

std::optional<std::set<std::string>> TaskCore::unknown_tasks() const {
  if (!assigned_ || !(looked_ || runs_nothing_)) return std::nullopt;
  std::set<std::string> services;
  for (const auto& [id, held] : held_) {
    // A container that was only created may be starting.
    const bool alive =
        held.has(TaskContainer::State::kRuns) || held.has(TaskContainer::State::kMade);
    if (held.assigned || !alive || !held.container) continue;
    const std::string& slot = held.slot.empty() ? held.container->slot : held.slot;
    services.insert(slot.substr(0, slot.rfind('.')));
  }
  return services;
}

}  // namespace shoal::worker
