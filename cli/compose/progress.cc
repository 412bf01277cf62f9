#include "cli/compose/progress.h"

#include <algorithm>

#include "api/view/service_view.h"
#include "base/types/format.h"
#include "model/task_conditions.h"
#include "model/wire/service_wire.h"

namespace shoal::cli::compose {
namespace {

using control::ListedTask;
using namespace std::chrono_literals;

constexpr Duration kPlacementTimeout = 30s;

Result<bool> has_stopped(const Observation& seen, const Names& down_nodes) {
  if (!seen.state.service().stopped()) return conflict("another command has started it again");
  const ListedTask* unknown = nullptr;
  for (const auto& tasks : replicas_of(seen)) {
    for (const ListedTask* task : tasks) {
      if (task_state(*task) > TaskState::kRunning) continue;
      if (!down_nodes.contains(task->task().node_id())) return false;
      if (task == last_started(tasks)) unknown = task;
    }
  }
  if (unknown == nullptr) return true;
  return unavailable(
      format("task {} may still run, because node {} is down; the task stops when the node returns",
             task_name(*unknown), unknown->node()));
}

Result<bool> task_has_reached(Goal goal, const ListedTask& task, Duration waited) {
  const services::TaskStatus& status = task.task().status();
  const TaskState state = task_state(task);
  if (state == TaskState::kComplete) return true;
  if (goal == Goal::kHealthy && manager::runs_unhealthy(state, manager::wire::reason_of(status))) {
    return conflict(format("task {} is {}", task_name(task), status.message()));
  }
  if (state == TaskState::kRunning) return goal != Goal::kCompleted;
  if (goal == Goal::kStarted && status.exit_code() > 0) return true;
  const bool blocked = state == TaskState::kPending || waits_for_storage(task);
  if (state > TaskState::kRunning || (blocked && waited > kPlacementTimeout)) {
    return conflict(format("task {} is in the state {}: {}", task_name(task),
                           state_name(status.state()), status.message()));
  }
  // A starting task has no message until its process exists and awaits the health check.
  return goal == Goal::kStarted && state == TaskState::kStarting && !blocked &&
         !status.message().empty();
}

}  // namespace

Goal goal_for(const Deployment& deployment, const std::string& key, const Names& dependents) {
  Goal goal = Goal::kStarted;
  for (const std::string& other : dependents) {
    const Value* const how = deployment.dependencies(other).find(key);
    if (how == nullptr || at(*how, "required").text() == "false") continue;
    if (text_at(*how, "condition") == "service_completed_successfully") return Goal::kCompleted;
    if (text_at(*how, "condition") == "service_healthy") goal = Goal::kHealthy;
  }
  return goal;
}

Result<bool> has_reached(Goal goal, const Observation& seen, const Names& down_nodes,
                         Duration waited) {
  if (goal == Goal::kStopped) return has_stopped(seen, down_nodes);
  const services::Service& service = seen.state.service();
  if (service.stopped()) return conflict("another command has stopped it again");
  if (service.has_schedule()) return true;
  const auto counts = [&](const ListedTask* each) {
    const services::Task& task = each->task();
    const bool earlier = task_state(*each) > TaskState::kRunning &&
                         std::max(task.created_at(), task.status().at()) < service.started_at();
    return static_cast<TaskState>(task.desired()) == TaskState::kRunning && !earlier;
  };
  uint32_t reached = 0;
  for (const auto& tasks : replicas_of(seen)) {
    const auto task = std::ranges::find_if(tasks, counts);
    if (task != tasks.end() && SHOAL_TRY(task_has_reached(goal, **task, waited))) ++reached;
  }
  return reached >= seen.state.wanted();
}

}  // namespace shoal::cli::compose
