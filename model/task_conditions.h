// Conditions of a task that TaskState does not express.
#pragma once

#include <cstdint>
#include <string_view>

#include "model/services.h"

namespace shoal::manager {

// Why a task is in its state. A reason exists only if some code branches on it. Stored statuses
// may have only the message, so keep the sentences that released_sentences.cc lists.
//
// The numbers are stored: never change or reuse one. An unknown number is kept, and has no effect.
enum class TaskReason : uint32_t {
  kNone = 0,

  // The managers keep the task pending.
  kNoAddress = 1,    // One of its networks is full.
  kOlderDaemon = 2,  // Only stored statuses have it: its node could not prepare a task.
  kSlotWaits = 3,    // The node that its slot waits for is unsuitable.
  kHomeHung = 4,     // The node with its data hangs.

  // The task's node reports these.
  kGivenUp = 20,       // The disk or containerd hung before the task had started.
  kStorageInUse = 21,  // The task starts when another container has closed its storage.
  kRecovering = 22,    // The task has never been healthy, and runs on although it is unhealthy.
  kUnhealthy = 23,     // The task runs on although it is unhealthy, or was stopped for that.
  kRebooted = 24,      // The task has failed because its host went down.
  kUnseen = 30,        // The task was running, but no session confirms that, or how it has ended.
};

// Returns true if storing this reason and message would change nothing.
inline bool already_says(const TaskStatus& status, TaskReason reason, std::string_view message) {
  return status.reason == reason && status.message == message;
}

// A node reports this exit code while it stops a task on its own initiative. No process has it.
inline constexpr int32_t kStoppingExitCode = -1;

// The task must get no more connections, but its container still runs and holds the slot.
inline bool is_stopping(const TaskStatus& status) {
  return status.state <= TaskState::kRunning && status.exit_code == kStoppingExitCode;
}

inline bool is_serving(const TaskStatus& status) {
  return status.state == TaskState::kRunning && !is_stopping(status);
}

// The task fails its health check, and its node leaves it running.
inline bool runs_unhealthy(TaskState state, TaskReason reason) {
  return state <= TaskState::kRunning &&
         (reason == TaskReason::kRecovering || reason == TaskReason::kUnhealthy);
}

// The task never ran and never will, through no fault of its own.
inline bool is_given_up(const TaskStatus& status) {
  return status.state == TaskState::kRejected && status.reason == TaskReason::kGivenUp;
}

// A signal has ended the process, or its exit code is lost (255). A program may also choose these.
inline bool may_have_been_killed(int32_t exit_code) { return exit_code > 128; }

// For a task that has lost its slot, returns true unless it ended by itself or was rejected.
inline bool was_interrupted(TaskState state, TaskReason reason) {
  if (state == TaskState::kFailed) return reason == TaskReason::kRebooted;
  return state != TaskState::kComplete && state != TaskState::kRejected;
}

// Returns true if a service with kResumeLabel replaces the task despite the restart condition
// `none`. Only such a successor has an attempt above 0. It is still due after a rejection, as for a
// mount that is late after a reboot.
inline bool is_resumed(TaskState state, TaskReason reason, uint32_t attempt) {
  if (state == TaskState::kRejected) return attempt != 0;
  return was_interrupted(state, reason) || reason == TaskReason::kUnhealthy;
}

// The managers have not told the task to stop. It may have ended by itself.
inline bool is_wanted(const Task& task) { return task.desired <= TaskState::kRunning; }

// The task has ended after its replica or service was removed. The managers may keep it as the
// record of where the slot's data is, but they show it to neither users nor nodes.
inline bool is_retired(const Task& task) {
  return task.desired == TaskState::kRemove && task.is_over();
}

}  // namespace shoal::manager
