// Conditions of a task that TaskState does not express.
#pragma once

#include <cstdint>

#include "model/services.h"

namespace shoal::manager {

// A node reports this exit code while it stops a task on its own initiative. No process exits with
// it, and older managers store it unchanged.
inline constexpr int32_t kStoppingExitCode = -1;

// The task must get no more connections, but its container still runs and holds the slot.
inline bool is_stopping(const TaskStatus& status) {
  return status.state <= TaskState::kRunning && status.exit_code == kStoppingExitCode;
}

inline bool is_serving(const TaskStatus& status) {
  return status.state == TaskState::kRunning && !is_stopping(status);
}

// A node whose disk or containerd hangs rejects the tasks that have not started with this prefix.
// The cause follows it. The text is compared, so it must never change.
inline constexpr char kGivenUpMessage[] = "the node gave up the task";

// The task never ran and never will, through no fault of its own.
inline bool is_given_up(const TaskStatus& status) {
  return status.state == TaskState::kRejected && status.message.starts_with(kGivenUpMessage);
}

// The message of a pending task that waits for the node with its data begins with one of these. Its
// remedy follows the last ": ". The texts are compared, so they must never change.
inline constexpr char kSlotWaitsMessage[] = "slot waits for node ";
inline constexpr char kHungHomeMessage[] = "waiting for node ";

// The managers have not told the task to stop. It may have ended by itself.
inline bool is_wanted(const Task& task) { return task.desired <= TaskState::kRunning; }

// The task has ended after its replica or service was removed. The managers may keep it as the
// record of where the slot's data is, but they show it to neither users nor nodes.
inline bool is_retired(const Task& task) {
  return task.desired == TaskState::kRemove && task.is_over();
}

}  // namespace shoal::manager
