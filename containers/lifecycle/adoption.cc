#include "containers/lifecycle/adoption.h"

#include <algorithm>
#include <utility>

namespace shoal::worker::lifecycle {

Adoption plan_adoption(const Settings& settings, State stored, const Task& task,
                       WallTime booted_at) {
  using Action = Adoption::Action;
  State state = std::move(stored);
  state.settled = true;
  if (task.is_live()) {
    const bool unsaved = state.pid != task.pid;
    if (unsaved) state.begin_run(task.pid, task.started_at, settings.health.has_value());
    state.phase = Phase::kRunning;
    state.paused = task.status == Task::Status::kPaused;
    return {unsaved ? Action::kWatchUnsaved : Action::kWatch, state};
  }
  state.paused = false;
  // A reboot would have ended the new run too, so the restart policy decides.
  if (state.pending_restart && std::max(state.started_at, state.finished_at) < booted_at) {
    state.pending_restart.reset();
    state.stopped = false;
  }
  const bool has_exit = task.status == Task::Status::kStopped;
  if (has_exit && task.exited_at > state.finished_at) {
    if (!state.is_active()) {
      // A client started it, and that was never saved.
      state.started_at = task.exited_at;  // or before
      state.stopped = false;
      state.restarts = 0;
    }
    if (state.pid != task.pid) state.pending_restart.reset();
    state.phase = Phase::kRunning;
    state.pid = task.pid;
    return {Action::kFinishRun, state, task.exit_code};
  }
  if (state.is_running()) {
    return {Action::kFinishRun, state, has_exit ? task.exit_code : kLostExitCode};
  }
  if (state.phase == Phase::kRestarting) {
    // `shoald --stop-containers` saves an exit as "restarting" without a time, and leaves the
    // decision to the next daemon.
    const bool decided = state.finished_at != WallTime() && !state.stopped &&
                         settings.restart.condition != RestartCondition::kNo;
    return {decided ? Action::kRestart : Action::kFinishRun, state, state.exit_code};
  }
  const bool rebooted = state.started_at != WallTime() && state.finished_at < booted_at;
  if (state.pending_restart || (rebooted && starts_with_host(settings.restart, state.stopped))) {
    state.phase = Phase::kRestarting;
    state.stopped = false;
    state.restarts = 0;
    return {Action::kRestart, state};
  }
  // With auto_remove, a container is also removed when its start fails.
  const bool has_task = task.status != Task::Status::kAbsent;
  if (settings.auto_remove && (has_task || state.phase == Phase::kExited)) {
    return {Action::kRemove, state};
  }
  return {has_task ? Action::kDeleteTask : Action::kNone, state};
}

}  // namespace shoal::worker::lifecycle
