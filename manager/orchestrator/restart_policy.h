// Decides whether and when an empty slot gets another task. The rules are those of swarmkit's
// restart supervisor, but the history comes from the slot's tasks, so a new leader reaches the same
// decisions. Private to this folder.
//
// The policy covers tasks that exited and tasks that were evicted, because their node was drained,
// went down or stopped matching a constraint. The policy does not cover tasks that an update stops,
// nor tasks that a hung node gave up. With kResumeLabel (model/project_services.h), it covers only
// tasks that exited.
#pragma once

#include <cstdint>
#include <optional>

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

// Whatever the restart delay, this much time lies between two starts in one slot. The leader dates
// every report, so the clocks of the workers do not matter.
inline constexpr Duration kMinRestartInterval = std::chrono::milliseconds(500);

struct NextStart {
  WallTime at;           // the earliest time; 0: immediately
  uint32_t attempt = 0;  // the new task's Task::attempt
};

// Returns false if the restart condition `none` forbids a successor to the task.
bool may_restart(const Service& service, const Task& task);

// Returns true if the slot's next task resumes one that has since turned out to have exited.
bool resumes_in_vain(const Service& service, const Slot& slot);

// Returns nothing if the restart policy forbids another task of the service's current revision.
std::optional<NextStart> next_start(const Service& service, const Slot& slot, WallTime now);

// Returns true if `task` records a restart that next_start() may still have to count. Such a task
// is kept beyond kTaskHistory. A slot has at most Restart::most_attempts of them.
bool is_in_restart_window(const Service& service, const Slot& slot, const Task& task);

}  // namespace shoal::manager
