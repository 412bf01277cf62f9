#include "manager/orchestrator/left_overs.h"

#include <utility>

#include "manager/orchestrator/command_limits.h"
#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/slots.h"
#include "manager/store/stable_addresses.h"

namespace shoal::manager {

ReportTasks report_orphans(const Store& store, Absences& absences, Agenda& agenda,
                           std::span<const Task* const> tasks, WallTime now) {
  ReportTasks out;
  if (absences.empty()) return out;
  for (const Task* task : tasks) {
    if (task->is_over() || is_pending(*task)) continue;
    const std::optional<WallTime> due = absences.orphaned_at(task->node_id, now);
    if (!due) continue;
    if (*due > now) {
      agenda.wake_at(task->service_id, *due);
    } else if (out.node.empty() || out.node == task->node_id) {
      out.node = task->node_id;
      out.reports.push_back(
          {task->id,
           {TaskState::kOrphaned, now, {}, "its node has been down for 24 hours", 0, {}}});
      if (out.reports.size() == kMaxTasksAtOnce) break;
    }
  }
  keep_stable_addresses(store, out);
  return out;
}

std::optional<Operation> plan_left_overs(const Store& store, const ServiceId& id,
                                         std::span<const Task* const> tasks,
                                         const SummarizeContainer& summarize) {
  ChangeTasks change{.service = id};
  // A task may have started just before its service was removed.
  const auto removed = store.removed_services().find(id);
  if (removed != store.removed_services().end() &&
      store.service_named(removed->second.spec.name) == nullptr &&
      tracks_slots(store, removed->second, summarize(removed->second.spec.task))) {
    const SlotHomes homes(store, removed->second, summarize);
    change.slots = records_that_fit(homes.changed_records());
  }
  for (const Task* task : tasks) {
    const bool gone = task->is_over() || store.node(task->node_id) == nullptr;
    if (gone && change.forget.size() < kMaxTasksAtOnce) change.forget.push_back(task->id);
  }
  if (change.forget.empty() && change.slots.empty()) return std::nullopt;
  return Operation(std::move(change));
}

}  // namespace shoal::manager
