// Compares the record that an earlier daemon saved with containerd's task, and decides how the
// container goes on. A start is saved only after the program runs, and an exit only after the task
// is deleted, so the record may be one transition behind.
#pragma once

#include <cstdint>

#include "containers/lifecycle/state.h"

namespace shoal::worker::lifecycle {

inline constexpr int32_t kLostExitCode = 255;  // Docker's code when the real one is unknown

struct Adoption {
  enum class Action : uint8_t {
    kNone,
    kWatch,         // It runs, as its record says.
    kWatchUnsaved,  // It runs, but its record lacks the start and the endpoints.
    kFinishRun,     // It exited with `exit_code` while no daemon ran.
    kRestart,       // Its restart policy or a pending restart starts it.
    kDeleteTask,    // A start or the cleanup after an exit was interrupted.
    kRemove,        // auto_remove applies.
  };
  Action action = Action::kNone;
  State state;
  int32_t exit_code = 0;
};

// The task's status must be known.
Adoption plan_adoption(const Settings& settings, State stored, const Task& task,
                       WallTime booted_at);

}  // namespace shoal::worker::lifecycle
