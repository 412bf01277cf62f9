#include "manager/dispatcher/withdrawn_tasks.h"

#include <string>
#include <utility>

#include "manager/dispatcher/task_reports.h"
#include "manager/store/revocable.h"
#include "model/project_services.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

bool proves_end(const Withdrawal& withdrawal, const Service& service) {
  // Only the node's own report tells a shutdown or a reboot from a failure, which may be final.
  const bool may_be_interrupted =
      withdrawal.kind == Withdrawal::Kind::kFailed &&
      (withdrawal.exit_code == 0 || may_have_been_killed(withdrawal.exit_code));
  const Restart& policy = service.spec.task.restart;
  const bool may_be_final =
      policy.condition == RestartCondition::kNone || policy.most_attempts != 0;
  if (may_be_interrupted && may_be_final && service.spec.labels.contains(kResumeLabel)) {
    return false;
  }
  if (withdrawal.kind != Withdrawal::Kind::kLost) return withdrawal.has_ended();
  return withdrawal.confirmed && !service.is_job() && policy.condition == RestartCondition::kAny;
}

TaskStatus withdrawn_end(const Task& task, const Withdrawal& withdrawal) {
  TaskStatus status{.state = TaskState::kFailed,
                    .exit_code = withdrawal.exit_code,
                    .container = task.status.container};
  if (!is_wanted(task) && !is_revocable(task)) {
    status.state = TaskState::kShutdown;
  } else if (withdrawal.kind == Withdrawal::Kind::kCompleted) {
    status.state = TaskState::kComplete;
  } else if (withdrawal.kind == Withdrawal::Kind::kLost) {
    status.message = "the task exited, and containerd does not answer: see `shoal node ls`";
  } else {
    status.message = "exit code " + std::to_string(withdrawal.exit_code) +
                     ": the task ended while its node had no session: see `shoal node ls`";
  }
  return status;
}

}  // namespace

std::vector<ReportTasks> report_withdrawn_tasks(const Store& store, const Withdrawals& withdrawals,
                                                const SummarizeContainer& summarize, WallTime now,
                                                const SessionEvidence& sessions) {
  TaskReports reports(store);
  for (const auto& [key, withdrawal] : withdrawals) {
    const Node* const node = store.node(key.first);
    const bool silent = node != nullptr &&
                        (node->status.state == NodeState::kDown || sessions.is_excused(node->id));
    if (!silent && !withdrawal.has_ended()) continue;
    const Task* const task = store.task(key.second);
    if (task == nullptr || task->status.state != TaskState::kRunning ||
        task->node_id != key.first) {
      continue;
    }
    const Service* const service = store.service(task->service_id);
    if (service == nullptr) continue;
    TaskStatus status = task->status;
    if (proves_end(withdrawal, *service) && !has_lasting_storage(*service, summarize)) {
      const bool needs_probe = !silent && withdrawal.kind != Withdrawal::Kind::kLost;
      if (needs_probe && !sessions.fails_probe(key.first)) continue;
      status = withdrawn_end(*task, withdrawal);
      // The node is still listed as ready, and this keeps the successor away from it.
      if (needs_probe) status.reason = TaskReason::kUnseen;
    } else if (silent && is_serving(status)) {
      status.reason = TaskReason::kUnseen;
      status.message =
          "the task no longer serves, and its node has no session: see `shoal node ls`";
    }
    // This drops a report that changes nothing.
    reports.take(key.first, {{task->id, std::move(status)}}, now);
  }
  return reports.take_commands(Instant());
}

}  // namespace shoal::manager
