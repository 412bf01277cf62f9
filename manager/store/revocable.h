// The rule for evictions that can be undone, which the store and the leader share.
#pragma once

#include "model/services.h"

namespace shoal::manager {

// The task's stop is not final yet, and its node must go on running it.
inline bool is_revocable(const Task& task) {
  return task.revocable && task.desired == TaskState::kShutdown && !task.is_over();
}

// The task's node may have started it.
inline bool was_told_to_start(const Task& task) {
  const TaskState state = task.status.state;
  if (state == TaskState::kPending) return false;
  return task.desired == TaskState::kRunning || state == TaskState::kStarting ||
         state == TaskState::kRunning || task.status.running_at != WallTime();
}

}  // namespace shoal::manager
