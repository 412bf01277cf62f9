// TaskCore's care for the storage of its tasks; see task_core.h.
#include "worker/tasks/task_core.h"

namespace shoal::worker {

const TaskId* TaskCore::blocker_of(const Held& held) const {
  for (const auto& [id, other] : held_) {
    const bool runs = other.has(TaskContainer::State::kRuns) ||
                      (other.busy && other.has(TaskContainer::State::kMade));
    if (!runs) continue;
    // The managers cannot tell whose data an unknown container has open.
    if (!other.assigned && other.container->has_mounts) return &id;
    const bool over = other.status.state > manager::TaskState::kRunning;
    const bool outgoing = !other.assigned || !other.wanted || other.fault || over;
    const bool same_slot = other.slot == held.slot || other.container->slot == held.slot;
    if (outgoing && same_slot && !held.slot.empty()) return &id;
  }
  return nullptr;
}

void TaskCore::adopt_volumes(const TaskId& id, Held& held, Moment at) {
  manager::Labels& reported = held.status.anonymous_volumes;
  if (held.keeps_volumes && reported.empty() && held.container) {
    reported = held.container->anonymous_volumes;
    if (!reported.empty()) tell(id, held, at);
  }
  if (held.keeps_volumes && held.status.shared_paths.empty() && held.container) {
    held.status.shared_paths = held.container->shared_paths;
    if (!held.status.shared_paths.empty()) tell(id, held, at);
  }
  if (!reported.empty() && held.disposal == TaskStep::Kind::kRemove) {
    held.disposal = TaskStep::Kind::kKeepVolumes;
  }
}

}  // namespace shoal::worker
