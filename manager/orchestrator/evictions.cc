#include "manager/orchestrator/evictions.h"

#include <algorithm>
#include <map>
#include <set>

#include "manager/orchestrator/slots.h"
#include "manager/store/revocable.h"

namespace shoal::manager {
namespace {

// Maps each of `chosen` to the newer tasks of its slot.
std::map<const Task*, std::vector<const Task*>> successors_of(
    const Service& service, const std::vector<const Task*>& chosen,
    std::span<const Task* const> tasks) {
  std::map<const Task*, std::vector<const Task*>> out;
  if (chosen.empty()) return out;
  std::multimap<SlotKey, const Task*> by_slot;
  for (const Task* task : chosen) by_slot.emplace(key_of(service, *task), task);
  for (const Task* other : tasks) {
    const auto [first, last] = by_slot.equal_range(key_of(service, *other));
    for (auto it = first; it != last; ++it) {
      if (other->created_at > it->second->created_at) out[it->second].push_back(other);
    }
  }
  return out;
}

// An update that is paused stops no task, so it is no reason either.
bool only_lacks_its_node(const Service& service, const Surroundings& around, const Task& task) {
  const UpdateState update = service.update.state;
  const bool paused = update == UpdateState::kPaused || update == UpdateState::kRollbackPaused;
  return (task.revision == service.revision || paused) && is_serving(task.status) &&
         task.move_to.empty() && around.may_return(task);
}

// Successors that had failed before the eviction did not replace the task.
bool is_replaced(const Task& task, const std::vector<const Task*>& successors) {
  return std::ranges::any_of(successors, [&task](const Task* next) {
    const bool recent = !next->is_over() || (task.revocable && next->version > task.version);
    return recent && was_told_to_start(*next);
  });
}

}  // namespace

std::vector<TaskId> take_revocable(const Service& service, std::span<const Task* const> tasks,
                                   const Surroundings& around, std::vector<TaskId>& stop) {
  if (stop.empty()) return {};
  const std::set<TaskId> stopped(stop.begin(), stop.end());
  std::vector<const Task*> lost;
  for (const Task* task : tasks) {
    if (task->desired == TaskState::kRunning && stopped.contains(task->id) &&
        only_lacks_its_node(service, around, *task) && !around.may_stay(*task)) {
      lost.push_back(task);
    }
  }
  auto successors = successors_of(service, lost, tasks);
  std::set<TaskId> revocable;
  for (const Task* task : lost) {
    if (!is_replaced(*task, successors[task])) revocable.insert(task->id);
  }
  std::erase_if(stop, [&revocable](const TaskId& id) { return revocable.contains(id); });
  return {revocable.begin(), revocable.end()};
}

bool plan_returns(const Service& service, std::span<const Task* const> tasks,
                  const Surroundings& around, WallTime now, ServicePlan& plan) {
  std::vector<const Task*> revocable;
  for (const Task* task : tasks) {
    if (is_revocable(*task)) revocable.push_back(task);
  }
  auto successors = successors_of(service, revocable, tasks);
  bool waits = false;
  for (const Task* task : revocable) {
    if (!only_lacks_its_node(service, around, *task) || is_replaced(*task, successors[task])) {
      plan.stop.push_back(task->id);
    } else if (!around.may_stay(*task) || task->status.reason == TaskReason::kUnseen) {
      continue;
    } else if (is_ahead(plan, around.reports_by(task->node_id), now)) {
      // The host may have rebooted. A task that has ended then needs its successor after all.
      waits = true;
    } else if (plan.keep.size() < kMaxKept) {
      plan.keep.push_back(task->id);
      for (const Task* next : successors[task]) {
        if (is_wanted(*next) && !next->is_over()) plan.remove.push_back(next->id);
      }
    }
  }
  plan.interim = waits || !plan.stop.empty() || !plan.keep.empty();
  return plan.interim;
}

}  // namespace shoal::manager
