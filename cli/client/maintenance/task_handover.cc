#include "cli/client/maintenance/task_handover.h"

#include <algorithm>

#include "api/view/service_view.h"
#include "cli/client/services/service_progress.h"
#include "model/task_conditions.h"

namespace shoal::cli {
namespace {

manager::TaskState observed_state(const services::Task& task) {
  return static_cast<manager::TaskState>(task.status().state());
}

std::string with_reason(const std::string& text, const services::Task& task) {
  return task.status().message().empty() ? text : text + ": " + task.status().message();
}

}  // namespace

SlotTasks group_by_slot(std::vector<control::ListedTask> tasks) {
  std::ranges::sort(tasks, {}, [](const auto& task) { return task.task().created_at(); });
  SlotTasks out;
  for (control::ListedTask& task : tasks) {
    auto& slot = out[{task.task().service_id(), task.task().slot()}];
    slot.push_back(std::move(task));
  }
  return out;
}

bool has_ended(const services::Task& task) {
  return observed_state(task) > manager::TaskState::kRunning;
}

bool should_run(const services::Task& task) {
  return !has_ended(task) &&
         static_cast<manager::TaskState>(task.desired()) <= manager::TaskState::kRunning;
}

bool Successors::serve() const {
  return newest != nullptr && should_run(newest->task()) &&
         observed_state(newest->task()) == manager::TaskState::kRunning &&
         newest->task().status().exit_code() != manager::kStoppingExitCode;
}

bool Successors::are_pending() const {
  return newest != nullptr && observed_state(newest->task()) == manager::TaskState::kPending;
}

std::string Successors::state_text() const {
  if (are_pending()) return with_reason("pending", newest->task());
  return state_name(newest->task().status().state()) + " on " + newest->node();
}

std::string Successors::failure_text() const {
  return with_reason(state_name(failed->task().status().state()) + " on " + failed->node(),
                     failed->task());
}

Successors find_successors(const std::vector<control::ListedTask>& slot, int64_t since) {
  using manager::TaskState;
  Successors out;
  for (const control::ListedTask& listed : slot) {
    if (listed.task().created_at() <= since) continue;
    out.newest = &listed;
    const TaskState state = observed_state(listed.task());
    if (state == TaskState::kFailed || state == TaskState::kRejected) out.failed = &listed;
  }
  return out;
}

std::string verification_line(Duration left) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(left).count();
  return "verify: Waiting " + std::to_string(seconds) +
         " seconds to verify that tasks are stable...";
}

void add_handover_lines(const std::vector<HandoverLine>& handovers,
                        std::vector<std::string>& lines) {
  size_t shown = 0;
  for (const HandoverLine& handover : handovers) {
    if (handover.finished && handovers.size() > kMostShownTasks) continue;
    if (shown++ == kMostShownTasks) return;
    lines.push_back(handover.text);
  }
}

}  // namespace shoal::cli
