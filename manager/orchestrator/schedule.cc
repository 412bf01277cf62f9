#include "manager/orchestrator/schedule.h"

#include <algorithm>
#include <map>

#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

// A run that delays the next one for this long probably hangs.
constexpr Duration kMaxRunDelay = std::chrono::hours(1);

// A task that waits for its retry gives way to the next run. So does one that was evicted from a
// node that is down, because that node may never return.
bool holds_up_next_run(const Store& store, const Task& task) {
  if (task.is_over() || task.desired == TaskState::kReady) return false;
  if (task.desired == TaskState::kRunning) return true;
  const Node* const node = store.node(task.node_id);
  return node != nullptr && node->status.state != NodeState::kDown;
}

// Returns a task of the last run with any outcome, if its slot has not completed.
const Task* failure_of_last_run(const std::vector<const Task*>& tasks) {
  uint64_t run = 0;
  std::map<std::pair<uint32_t, NodeId>, const Task*> outcomes;
  for (const Task* task : tasks) {
    const bool ended = task->is_over() || task->desired == TaskState::kShutdown;
    if (!ended || task->desired == TaskState::kRemove || task->revision < run) continue;
    if (std::exchange(run, task->revision) != task->revision) outcomes.clear();
    const Task*& outcome = outcomes[{task->slot, task->slot == 0 ? task->node_id : NodeId()}];
    if (outcome == nullptr || task->status.state == TaskState::kComplete) outcome = task;
  }
  for (const auto& [slot, task] : outcomes) {
    if (task->status.state != TaskState::kComplete) return task;
  }
  return nullptr;
}

HealthWarning failed_run_warning(const std::string& name, const Task& task) {
  const int32_t code = task.status.exit_code;
  return {Code::kJobFailed,
          "the last run of job \"" + name + "\" failed" +
              (code > 0 ? " with exit code " + std::to_string(code) : ""),
          "see `shoal service ps --no-trunc " + name + "` and `shoal service logs " + name +
              "`; to repeat the run now, use `shoal service update --force " + name + "`"};
}

void warn_of_silent_run(const Store& store, const std::string& name,
                        const std::vector<const Task*>& tasks, std::vector<HealthWarning>& out) {
  for (const Task* task : tasks) {
    if (task->desired != TaskState::kRunning || task->is_over() || is_pending(*task)) continue;
    const Node* const node = store.node(task->node_id);
    if (node == nullptr || node->status.state != NodeState::kDown) continue;
    return out.push_back({Code::kJobStateUnknown,
                          "job \"" + name +
                              "\" counts as running, but its state is unknown, because node " +
                              store.node_name(node->id) + " is down",
                          "bring the node back; if its host is really off, drain the node to let "
                          "the job run elsewhere, without its local data"});
  }
}

}  // namespace

SchedulePlan plan_schedule(const Store& store, const Service& service, const ServicePlan& tasks,
                           WallTime now) {
  SchedulePlan out;
  const std::optional<Cron> cron = parse_schedule(service.spec);
  if (!cron || service.stopped) return out;
  const std::string& name = service.spec.name;
  // If a release before 0.4.0 stored the label, the schedule begins when the first run has ended.
  const ScheduleState state =
      service.schedule.value_or(ScheduleState{.through = now, .running = true});
  const std::vector<const Task*> all = store.tasks_of(service.id);
  const bool busy =
      !std::ranges::all_of(tasks.create, &NewTask::ready) ||
      std::ranges::any_of(all, [&](const Task* task) { return holds_up_next_run(store, *task); });
  const Task* const failure = failure_of_last_run(all);
  const bool retries = !tasks.create.empty() || (failure != nullptr && tasks.look_again) ||
                       std::ranges::any_of(all, [](const Task* task) {
                         return task->desired == TaskState::kReady && !task->is_over();
                       });
  const WallTime next = cron->next_after(state.through);
  const bool due = state.requested || next <= now;
  if (!busy && (due || (state.running && !retries))) {
    out.step = {.id = service.id,
                .spec = service.spec,
                .schedule = due ? ScheduleStep::kStart : ScheduleStep::kEnd,
                .decided_on = service.version,
                .decided_at = now};
  }

  if (failure != nullptr) out.warnings.push_back(failed_run_warning(name, *failure));
  warn_of_silent_run(store, name, all, out.warnings);
  if (state.through > now + kMaxScheduleLead) {
    out.warnings.push_back(
        {Code::kJobDelayed,
         "job \"" + name + "\" does not run before " + minute_text(next) +
             ", because the leader's clock went back",
         "check the managers' clocks; if they are right, `shoal service update --force " + name +
             "` runs the job now and resumes its schedule"});
    out.look_again = state.through + -kMaxScheduleLead;
  } else if (next > now) {
    out.look_again = next;
  } else if (next + kMaxRunDelay > now) {
    out.look_again = next + kMaxRunDelay;
  } else if (busy) {
    out.warnings.push_back({Code::kJobDelayed,
                            "job \"" + name + "\" was due at " + minute_text(next) +
                                ", but its previous run has not ended",
                            "see `shoal service ps --no-trunc " + name +
                                "`; if a task hangs, stop its container on its node"});
  }
  return out;
}

}  // namespace shoal::manager
