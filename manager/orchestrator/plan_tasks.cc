#include "manager/orchestrator/plan_tasks.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <tuple>

#include "manager/orchestrator/restart_policy.h"
#include "manager/orchestrator/slots.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

bool is_done(const Service& service, const Slot& slot) {
  return service.is_job() && std::any_of(slot.over.begin(), slot.over.end(), [&](const Task* task) {
           return task->revision == service.revision && task->status.state == TaskState::kComplete;
         });
}

void remove_slot(const Surroundings& around, Slots& slots, Slots::iterator victim,
                 ServicePlan& plan) {
  for (const Task* task : victim->second.tasks) {
    (task->is_over() && !around.retains(*task) ? plan.forget : plan.remove).push_back(task->id);
  }
  slots.erase(victim);
}

// Takes away what is one too many: first what does not run, then where the service has most.
void shrink(const Service& service, const Surroundings& around, Slots& slots, ServicePlan& plan) {
  // Whether it has a task, whether that runs, and its number backwards: the least goes first.
  using Worth = std::tuple<bool, bool, int64_t>;
  std::map<NodeId, std::set<Worth>> homes;
  for (const auto& [key, slot] : slots) {
    const Task* task = slot.fresh != nullptr ? slot.fresh : slot.old;
    homes[task == nullptr ? NodeId() : task->node_id].emplace(task != nullptr, slot.runs(),
                                                              -static_cast<int64_t>(key.first));
  }
  // Of each node the one that would go first, and how it compares with the others'.
  using Candidate = std::tuple<bool, bool, int64_t, int64_t, NodeId>;
  std::set<Candidate> candidates;
  const auto stand = [&](const NodeId& node, const std::set<Worth>& home) {
    if (home.empty()) return;
    const auto& [has_task, runs, number] = *home.begin();
    candidates.emplace(has_task, runs, -static_cast<int64_t>(home.size()), number, node);
  };
  for (const auto& [node, home] : homes) stand(node, home);
  while (slots.size() > service.spec.replicas) {
    const Candidate first = candidates.extract(candidates.begin()).value();
    std::set<Worth>& home = homes[std::get<NodeId>(first)];
    home.erase(home.begin());
    stand(std::get<NodeId>(first), home);
    const auto victim = slots.find({static_cast<uint32_t>(-std::get<3>(first)), NodeId()});
    remove_slot(around, slots, victim, plan);
  }
}

void choose_slots(const Service& service, const Surroundings& around,
                  const std::set<SlotKey>& occupied, Slots& slots, ServicePlan& plan) {
  if (service.is_global()) {
    const std::set<NodeId> wanted(around.eligible.begin(), around.eligible.end());
    for (const auto& [key, slot] : slots) {
      if (wanted.contains(key.second)) continue;
      for (const Task* task : {slot.old, slot.fresh}) {
        if (task != nullptr) plan.stop.push_back(task->id);
      }
    }
    std::erase_if(slots, [&](const auto& item) { return !wanted.contains(item.first.second); });
    for (const NodeId& node : wanted) slots.try_emplace({0, node});
    return;
  }
  if (parse_service_labels(service.spec).stable) {
    // Stable slots differ by their data, so users must be able to predict which ones go.
    while (slots.size() > service.spec.replicas) {
      remove_slot(around, slots, std::prev(slots.end()), plan);
    }
  } else if (slots.size() > service.spec.replicas) {
    shrink(service, around, slots, plan);
  } else if (stops_first(service)) {
    // Under another number, a replica would start while the removed one is still stopping.
    for (const SlotKey& key : occupied) {
      if (slots.size() < service.spec.replicas) slots.try_emplace(key);
    }
  }
  for (uint32_t number = 1; slots.size() < service.spec.replicas; ++number) {
    slots.try_emplace({number, NodeId()});
  }
}

void fill(const Service& service, const Slots& slots, WallTime now, ServicePlan& plan) {
  size_t at_work = std::count_if(slots.begin(), slots.end(),
                                 [](const auto& item) { return item.second.is_inhabited(); });
  for (const auto& [key, slot] : slots) {
    if (slot.is_inhabited() || slot.leaves || is_done(service, slot)) continue;
    const uint32_t most = service.spec.most_concurrent;
    if (service.is_job() && most != 0 && at_work >= most) break;
    const std::optional<NextStart> next = next_start(service, slot, now);
    if (!next) continue;
    if (next->at > now) {
      look_at(plan, next->at);
      continue;
    }
    plan.create.push_back({key.first, key.second, next->attempt});
    ++at_work;
  }
}

// Tasks whose node does not keep them are stopped by the way, and leave a slot that is free.
// `occupied` receives the slots with a task that must end, but is still alive on a node that
// answers. That includes the slots of removed replicas, which are not part of the result.
Slots find_slots(const Service& service, std::span<const Task* const> tasks,
                 const Surroundings& around, std::set<SlotKey>& occupied, ServicePlan& plan) {
  std::vector<const Task*> ordered(tasks.begin(), tasks.end());
  std::ranges::sort(ordered, [](const Task* a, const Task* b) { return is_older(*a, *b); });
  Slots slots;
  for (const Task* task : ordered) {
    const bool placed = !task->node_id.empty();
    const bool answers = placed && around.answers(task->node_id);
    const auto note_outgoing = [&] {
      const bool alive = !task->is_over() && task->status.state != TaskState::kPending;
      if (answers && alive) occupied.insert(key_of(service, *task));
    };
    if (task->desired == TaskState::kRemove) {
      if ((task->is_over() && !around.retains(*task)) || !placed) plan.forget.push_back(task->id);
      note_outgoing();
      continue;
    }
    // Of an earlier run of the job.
    if (service.is_job() && task->revision != service.revision) {
      (task->is_over() ? plan.forget : plan.remove).push_back(task->id);
      note_outgoing();
      continue;
    }
    Slot& slot = slots[key_of(service, *task)];
    slot.last = task;
    slot.tasks.push_back(task);
    const bool stopped = task->desired != TaskState::kRunning;
    if (stopped && !around.keeps(task->node_id, task->revision)) slot.evicted.insert(task);
    if (placed && !answers && task->status.state == TaskState::kAssigned) slot.unaccepted = task;
    slot.paused = around.paused.contains(task->node_id);
    if (task->is_over()) {
      slot.over.push_back(task);
    } else if (stopped) {
      slot.leaves = slot.leaves || (answers && around.keeps(task->node_id, task->revision));
      note_outgoing();
    } else if (placed && (!around.keeps(task->node_id, task->revision) || around.strands(*task))) {
      plan.stop.push_back(task->id);
      note_outgoing();
    } else if (const Task*& place = task->revision == service.revision ? slot.fresh : slot.old;
               place == nullptr) {
      place = task;
    } else {
      plan.remove.push_back(task->id);  // two leaders filled the slot
      note_outgoing();
    }
  }
  return slots;
}

// Enforces stop-first. A withdrawn task is removed, so the restart policy does not count it.
void hold_back(const std::set<SlotKey>& occupied, Slots& slots, ServicePlan& plan) {
  const auto withdraw = [&plan](const Task*& task) {
    if (task == nullptr || task->status.state >= TaskState::kStarting) return;
    plan.remove.push_back(task->id);
    task = nullptr;
  };
  for (auto& [key, slot] : slots) {
    // A start-first update can leave two tasks to a stop-first one.
    if (slot.old != nullptr) withdraw(slot.fresh);
    if (slot.fresh != nullptr) withdraw(slot.old);
    if (!occupied.contains(key)) continue;
    slot.leaves = true;
    withdraw(slot.old);
    withdraw(slot.fresh);
  }
}

}  // namespace

bool stops_first(const Service& service) {
  const UpdateState state = service.update.state;
  const bool back = state == UpdateState::kRollingBack || state == UpdateState::kRollbackPaused;
  const UpdateConfig& how = back ? service.spec.rollback : service.spec.update;
  return how.order == UpdateOrder::kStopFirst || parse_service_labels(service.spec).stable;
}

ServicePlan plan_tasks(const Service& service, std::span<const Task* const> tasks,
                       const Surroundings& around, WallTime now) {
  ServicePlan plan;
  std::set<SlotKey> occupied;
  Slots slots = find_slots(service, tasks, around, occupied, plan);
  choose_slots(service, around, occupied, slots, plan);
  if (stops_first(service)) hold_back(occupied, slots, plan);
  fill(service, slots, now, plan);
  if (!service.is_job()) plan_update(service, slots, now, plan);
  for (const auto& [key, slot] : slots) {
    // A job counts what it has done.
    if (is_done(service, slot) || slot.over.empty()) continue;
    // The restart policy reads the last task, and the delay after rejections reads several.
    const bool rejected = slot.over.back()->status.state == TaskState::kRejected;
    const size_t kept = std::max(around.task_history, rejected ? kTaskHistory : size_t{1});
    for (size_t i = 0; i + kept < slot.over.size(); ++i) {
      const Task& task = *slot.over[i];
      if (is_in_restart_window(service, slot, task) || around.retains(task)) continue;
      plan.forget.push_back(slot.over[i]->id);
    }
  }
  return plan;
}

}  // namespace shoal::manager
