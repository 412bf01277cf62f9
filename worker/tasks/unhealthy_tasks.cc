// The part of TaskCore that handles a task whose health check fails.
#include <algorithm>
#include <string>

#include "model/task_conditions.h"
#include "worker/tasks/task_core.h"

namespace shoal::worker {

void TaskCore::handle_unhealthy(const TaskId& id, Held& held, Moment at) {
  using manager::TaskReason;
  const bool was_healthy = held.status.state >= manager::TaskState::kRunning;
  if (!held.may_be_unhealthy && (was_healthy || !held.may_recover)) {
    return stop_unhealthy(id, held, at);
  }
  if (was_healthy) {
    if (held.lost) return doubt(id, held, at);
    // The output of the check would cost the managers a write whenever it changes.
    return become(id, held, manager::TaskState::kRunning,
                  "unhealthy: health check is failing: the task keeps running", at,
                  TaskReason::kUnhealthy);
  }
  const std::string why =
      "unhealthy: health check has never passed" + held.container->failed_check +
      (held.may_be_unhealthy ? ": the task keeps running" : ": the task is left to recover");
  become(id, held, manager::TaskState::kStarting, why, at,
         held.may_be_unhealthy ? TaskReason::kUnhealthy : TaskReason::kRecovering);
}

// The first report takes the task out of load balancing. The failure follows when it has exited.
void TaskCore::stop_unhealthy(const TaskId& id, Held& held, Moment at) {
  const std::string why = "unhealthy: health check is failing" + held.container->failed_check +
                          ": test the command in a container, or increase --health-start-period";
  held.fault = manager::TaskStatus{manager::TaskState::kFailed, at.wall, {}, why};
  held.status.exit_code = manager::kStoppingExitCode;
  become(id, held, std::max(held.status.state, manager::TaskState::kStarting), why, at);
  step(id, held, TaskStep::Kind::kStop);
}

}  // namespace shoal::worker
