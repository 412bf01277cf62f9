// A service may have 100,000 pending tasks, but a plan must be far shorter than a Raft heartbeat.
//
// Pending tasks that are alone in their slots are all alike. A plan therefore sees only a window of
// them, and the others are parked. The window moves, so each task gets its turn. Parked tasks that
// are no longer wanted are removed without a plan. This is pure, and linear in the tasks.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ports/ports.h"
#include "model/services.h"

namespace shoal::manager {

inline constexpr size_t kBacklogWindow = 2000;

struct Backlog {
  std::vector<const Task*> tasks;  // to be planned
  std::vector<bool> parked;        // by the number of the slot
  size_t parked_count = 0;
  // Remove these first. There are at most kBacklogWindow, and the other fields are then empty.
  std::vector<TaskId> surplus;
};

// `tasks` are all tasks of the service. `rng` is used only if tasks are parked.
Backlog split_backlog(const Service& service, std::vector<const Task*> tasks, Rng& rng);

}  // namespace shoal::manager
