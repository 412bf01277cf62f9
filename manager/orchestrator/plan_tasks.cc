#include "manager/orchestrator/plan_tasks.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "manager/orchestrator/adoption.h"
#include "manager/orchestrator/evictions.h"
#include "manager/orchestrator/extra_tasks.h"
#include "manager/orchestrator/jobs.h"
#include "manager/orchestrator/kept_layers.h"
#include "manager/orchestrator/placer.h"
#include "manager/orchestrator/plan_moves.h"
#include "manager/orchestrator/plan_update.h"
#include "manager/orchestrator/replacer.h"
#include "manager/orchestrator/restart_policy.h"
#include "manager/orchestrator/slot_finder.h"
#include "manager/orchestrator/stand_ins.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

void remove_slot(const Surroundings& around, Slots& slots, Slots::iterator victim,
                 ServicePlan& plan) {
  for (const Task* task : victim->second.tasks) {
    (task->is_over() && !around.retains(*task) ? plan.forget : plan.remove).push_back(task->id);
  }
  if (const Task* ready = victim->second.ready) plan.remove.push_back(ready->id);
  slots.erase(victim);
}

Standing standing_of(const Surroundings& around, uint32_t number, const Slot& slot, bool stable) {
  if (number != 0 && number == around.sole_slot) return {number, kWorthOfSoleSlot};
  // Stable slots differ by their data, so users must be able to predict which ones go.
  if (stable) return {number};
  // So do slots that stay with their data, once they have any. The others go first.
  if (around.stays_on_node) {
    const auto has_data = [](const Task* task) {
      return !is_pending(*task) || task->status.reason == TaskReason::kSlotWaits;
    };
    return {number, kWorthOfUnstarted + (std::ranges::any_of(slot.tasks, has_data) ? 1 : 0)};
  }
  return {number, worth_of(around, slot), slot.is_inhabited() ? slot.current()->node_id : NodeId()};
}

void shrink(size_t replicas, bool stable, const Surroundings& around, Slots& slots,
            ServicePlan& plan) {
  std::vector<Standing> all;
  all.reserve(slots.size());
  for (const auto& [key, slot] : slots) all.push_back(standing_of(around, key.first, slot, stable));
  for (const uint32_t number : choose_surplus(all, slots.size() - replicas)) {
    remove_slot(around, slots, slots.find({number, NodeId()}), plan);
  }
}

void choose_slots(const Service& service, const Surroundings& around,
                  const std::set<SlotKey>& occupied, WallTime now, Slots& slots,
                  ServicePlan& plan) {
  if (service.is_global()) {
    const std::set<NodeId> wanted(around.eligible.begin(), around.eligible.end());
    for (const auto& [key, slot] : slots) {
      if (wanted.contains(key.second)) continue;
      for (const Task* task : {slot.old, slot.fresh}) {
        if (task != nullptr) plan.stop.push_back(task->id);
      }
      if (slot.ready != nullptr) plan.remove.push_back(slot.ready->id);
    }
    std::erase_if(slots, [&](const auto& item) { return !wanted.contains(item.first.second); });
    for (const NodeId& node : wanted) slots.try_emplace({0, node});
    return;
  }
  const Parked& parked = around.parked;
  const size_t replicas =
      service.spec.replicas - std::min<size_t>(parked.replicas, service.spec.replicas);
  if (parked.narrow && (parked.numbers.empty() || slots.size() >= replicas)) {
    if (slots.size() == replicas) return;
    plan.needs_all_slots =
        !service.is_job() || !add_next_slots(service, parked, occupied, now, slots);
    return;
  }
  const auto add = [&](uint32_t number) {
    if (number < parked.numbers.size() && parked.numbers[number]) return;
    slots.try_emplace({number, NodeId()});
  };
  const size_t limit = std::min(replicas, slots.size() + kSlotsPerPlan);
  const bool stable = parse_slot_labels(service.spec).stable;
  if (around.sole_slot != 0 && slots.size() < limit) add(around.sole_slot);
  if (slots.size() > replicas) {
    shrink(replicas, stable, around, slots, plan);
  } else if (!stable && stops_first(service)) {
    // Under another number, a replica would start while the removed one is still stopping.
    for (const SlotKey& key : occupied) {
      if (slots.size() < limit) add(key.first);
    }
  }
  for (uint32_t number = 1; slots.size() < limit; ++number) add(number);
}

// Gives each empty slot its next task.
void fill(const Service& service, const Slots& slots, const Parked& parked, WallTime now,
          Replacer& replacer, ServicePlan& plan) {
  if (service.schedule && !service.schedule->running) return;
  const uint32_t limit = service.is_job() ? service.spec.most_concurrent : 0;
  size_t at_work = limit == 0 ? 0 : count_at_work(service, slots, parked, now);
  for (const auto& [key, slot] : slots) {
    if (slot.is_inhabited() || is_done(service, slot)) continue;
    const std::optional<NextStart> next = next_start(service, slot, now);
    // The end of a task on a down node has no date yet, so its restart window moves with the time.
    const Duration window = service.spec.task.restart.window;
    if (!next && window != Duration() && !slot.last->is_over()) {
      is_ahead(plan, slot.last->created_at + window, now);
    }
    if (!next || (limit != 0 && !is_at_work(service, slot, now) && at_work++ >= limit)) continue;
    if (!is_ahead(plan, next->at, now) && !slot.leaves) {
      replacer.start(slot, next->attempt);
      continue;
    }
    if (slot.leaves && slot.unstopped != nullptr) plan.unstopped.push_back(slot.unstopped);
    // Preparing a task is what fails in a rejection, so the delay has to come before it.
    const Task* last = slot.last;
    const bool rejected =
        last != nullptr && last->revision == service.revision &&
        (last->status.state == TaskState::kRejected || last->desired == TaskState::kReady);
    if (!rejected || slot.ready != nullptr) replacer.prepare(slot, next->attempt);
  }
}

// A withdrawn task is removed, so the restart policy does not count it.
void withdraw_unstarted(ServicePlan& plan, Slot& slot, const Task*& task) {
  if (task == nullptr || task->status.state >= TaskState::kStarting) return;
  plan.remove.push_back(task->id);
  std::erase(slot.tasks, task);
  slot.last = slot.tasks.empty() ? nullptr : slot.tasks.back();
  task = nullptr;
}

// Enforces stop-first.
void hold_back(const std::set<SlotKey>& occupied, Slots& slots, ServicePlan& plan) {
  const auto withdraw = std::bind_front(withdraw_unstarted, std::ref(plan));
  for (auto& [key, slot] : slots) {
    // A start-first update can leave two tasks to a stop-first one.
    if (slot.old != nullptr) withdraw(slot, slot.fresh);
    if (slot.fresh != nullptr) withdraw(slot, slot.old);
    if (!occupied.contains(key)) continue;
    slot.leaves = true;
    withdraw(slot, slot.old);
    withdraw(slot, slot.fresh);
  }
}

// Completes the slots that the service is to have.
void set_up_slots(const Service& service, const Surroundings& around, SlotFinder& found,
                  ServicePlan& plan) {
  // The next task of a stable slot can take over the addresses only from one that has ended.
  const bool prepares = !parse_slot_labels(service.spec).stable;
  for (auto& [key, slot] : found.slots) {
    slot.key = key;
    slot.prepares = prepares;
    const auto weight = around.parked.weights.find(key);
    if (weight != around.parked.weights.end()) slot.weight = weight->second;
    if (slot.lost && !service.is_global()) plan.lost_slots.insert(key.first);
    // A node that was down has reported that the successor is not needed.
    if (is_done(service, slot) || resumes_in_vain(service, slot)) {
      withdraw_unstarted(plan, slot, slot.fresh);
    }
    if (found.unstopped.contains(key)) slot.unstopped = found.unstopped.at(key);
    if (around.one_writer && found.occupied.contains(key)) slot.leaves = true;
    if (slot.ready == nullptr) continue;
    // The next task is pending instead, and says which node it waits for.
    if (!is_pending(*slot.ready) && around.awaits_writer(*slot.ready)) {
      plan.remove.push_back(std::exchange(slot.ready, nullptr)->id);
      continue;
    }
    // A ready task may have been given the room of any task of its slot on the same node.
    if (found.holders.contains({key, slot.ready->node_id})) slot.leaves = true;
    slot.ready_is_stuck =
        found.cannot_start(*slot.ready) && can_be_left_behind(service, around, *slot.ready);
  }
  if (stops_first(service)) hold_back(found.occupied, found.slots, plan);
}

// Forgets the oldest ended tasks of a slot. As in Swarm, the limit includes the live tasks.
void trim_history(const Service& service, const Surroundings& around, const Slot& slot,
                  bool rebalancing, ServicePlan& plan) {
  if (slot.over.empty()) return;
  const size_t live = slot.tasks.size() - slot.over.size() + (slot.ready != nullptr ? 1 : 0);
  size_t kept = around.task_history - std::min(live, around.task_history);
  std::vector<const Task*> holders;
  if (slot.fresh == nullptr || !slot.runs()) {
    holders = layer_holders(service, slot.tasks, service.revision);
    // The restart policy reads the last task, and the delay after rejections reads several.
    const bool rejected = slot.over.back()->status.state == TaskState::kRejected;
    kept = std::max(kept, rejected ? kTaskHistory : size_t{1});
  }
  for (size_t i = 0; i + kept < slot.over.size(); ++i) {
    const Task& task = *slot.over[i];
    const bool counted = (service.is_job() && task.status.state == TaskState::kComplete) ||
                         (rebalancing && !task.move_to.empty()) ||
                         is_in_restart_window(service, slot, task) ||
                         is_record_of_update(service, slot, task) ||
                         is_record_of_return(slot, task) || must_keep_layer(holders, task);
    if (!counted && !around.retains(task)) plan.forget.push_back(task.id);
  }
}

// The tasks of a job's earlier runs get the part of the history that the current run leaves.
void trim_earlier_runs(const Surroundings& around, const SlotFinder& found, ServicePlan& plan) {
  const size_t limit = around.task_history;
  for (const auto& [key, tasks] : found.earlier_runs) {
    const auto slot = found.slots.find(key);
    size_t current = 0;
    if (slot != found.slots.end()) {
      current = slot->second.tasks.size() + (slot->second.ready != nullptr ? 1 : 0);
    }
    for (size_t i = 0; i < tasks.size() && tasks.size() - i + current > limit; ++i) {
      plan.forget.push_back(tasks[i]->id);
    }
  }
}

std::vector<const Task*> oldest_first(std::span<const Task* const> tasks) {
  std::vector<const Task*> ordered(tasks.begin(), tasks.end());
  std::ranges::sort(ordered, [](const Task* a, const Task* b) { return is_older(*a, *b); });
  return ordered;
}

// Returns true if the slot's next step depends on other slots, or on the room of a certain node.
bool depends_on_others(const Service& service, const Slot& slot, bool begun) {
  if (slot.draining || (slot.old != nullptr && !slot.old->move_to.empty())) return true;
  if (slot.held != nullptr) return true;
  if (slot.ready != nullptr && !begun && (slot.is_inhabited() || is_pending(*slot.ready)))
    return true;
  if (slot.fresh != nullptr && is_pending(*slot.fresh)) {
    return service.is_global() || slot.old != nullptr;
  }
  // The restart window of a task on a down node moves with the time.
  return !slot.is_inhabited() && slot.last != nullptr && !slot.last->is_over() &&
         service.spec.task.restart.window != Duration();
}

// The ended tasks of a stopped service stay, with their logs and their slots' addresses.
ServicePlan plan_stop(std::span<const Task* const> tasks, const Surroundings& around) {
  ServicePlan plan;
  plan.interim = true;
  for (const Task* task : tasks) {
    if (task->desired == TaskState::kRemove) {
      const bool gone = task->is_over() && !around.retains(*task);
      if (gone || task->node_id.empty()) plan.forget.push_back(task->id);
    } else if (!task->is_over() && (is_wanted(*task) || task->revocable)) {
      const bool unstarted = is_pending(*task) || task->desired == TaskState::kReady;
      (unstarted ? plan.remove : plan.stop).push_back(task->id);
    }
  }
  return plan;
}

}  // namespace

bool stops_first(const Service& service) {
  const UpdateState state = service.update.state;
  const bool back = state == UpdateState::kRollingBack || state == UpdateState::kRollbackPaused;
  const UpdateConfig& how = back ? service.spec.rollback : service.spec.update;
  return how.order == UpdateOrder::kStopFirst || parse_slot_labels(service.spec).stable;
}

ServicePlan plan_tasks(const Service& service, std::span<const Task* const> tasks,
                       const Surroundings& around, WallTime now) {
  const std::vector<const Task*> ordered = oldest_first(tasks);
  if (service.stopped) return plan_stop(ordered, around);
  ServicePlan plan = plan_adoption(service, ordered, around);
  plan.needs_all_slots = around.parked.narrow && !plan.adopt.empty();
  if (!plan.adopt.empty() || plan_returns(service, ordered, around, now, plan)) return plan;

  SlotFinder found(service, around, now, plan);
  for (const Task* task : ordered) found.add(*task);
  Slots& slots = found.slots;
  if (around.parked.all_that_stay) {
    while (!slots.empty()) remove_slot(around, slots, slots.begin(), plan);
    plan.interim = true;
    return plan;
  }
  choose_slots(service, around, found.occupied, now, slots, plan);
  if (plan.needs_all_slots) return plan;
  set_up_slots(service, around, found, plan);

  Replacer replacer(service, around, slots, found.occupied, plan);
  fill(service, slots, around.parked, now, replacer, plan);
  bool rebalancing = false;
  if (!service.is_job()) {
    rebalancing = plan_rebalance(service, around, slots, now, replacer, plan);
    plan_update(service, around, slots, now, replacer, plan);
    plan_drain(service, around, slots, now, replacer, plan);
    plan_extra_tasks(service, around, slots, now, plan);
    const Task* const due = review_stand_ins(service, around, slots, plan);
    if (due != nullptr && !rebalancing && may_move_back(service, around, slots)) {
      // A narrow plan does not see whether the parked slots are starting.
      plan.needs_all_slots = plan.needs_all_slots || around.parked.narrow;
      plan.returning = due;
    }
  }
  replacer.finish();
  for (const auto& [key, slot] : slots) trim_history(service, around, slot, rebalancing, plan);
  trim_earlier_runs(around, found, plan);
  return plan;
}

SlotDigest digest_slot(const Service& service, std::span<const Task* const> tasks,
                       const Surroundings& around, WallTime now) {
  const std::vector<const Task*> ordered = oldest_first(tasks);
  if (service.stopped) return {SlotKind{.acts = plan_stop(ordered, around).changes_anything()}, {}};
  ServicePlan plan = plan_adoption(service, ordered, around);
  if (!plan.adopt.empty() || plan_returns(service, ordered, around, now, plan)) {
    return {std::nullopt, plan.look_again};
  }

  SlotFinder found(service, around, now, plan);
  for (const Task* task : ordered) found.add(*task);
  Slots& slots = found.slots;
  if (service.is_global()) choose_slots(service, around, found.occupied, now, slots, plan);
  std::optional<Standing> standing;
  for (const auto& [key, slot] : slots) {
    standing = standing_of(around, key.first, slot, parse_slot_labels(service.spec).stable);
  }
  set_up_slots(service, around, found, plan);

  Replacer replacer(service, around, slots, found.occupied, plan);
  SlotKind kind{.frees_room = replacer.frees_room()};
  bool open = false;
  if (!slots.empty()) {
    const Slot& slot = slots.begin()->second;
    kind.replica = true;
    kind.serves = around.is_known_to_serve(slot.fresh) || around.is_known_to_serve(slot.old);
    if (slot.fresh != nullptr && is_pending(*slot.fresh)) {
      kind.pending = reason_to_wait(*slot.fresh);
      kind.lost = slot.lost;
    }
    fill(service, slots, {}, now, replacer, plan);
    if (service.is_job()) {
      kind.at_work = is_at_work(service, slot, now);
    } else {
      open = !digest_update(service, around, slots, now, replacer, plan, kind);
      plan_extra_tasks(service, around, slots, now, plan);
      open = review_stand_ins(service, around, slots, plan) != nullptr || open;
    }
    open = open || !plan.unstopped.empty() || depends_on_others(service, slot, kind.begun);
    replacer.finish();
    trim_history(service, around, slot, false, plan);
  }
  trim_earlier_runs(around, found, plan);
  if (open) return {std::nullopt, plan.look_again, standing};
  kind.acts = plan.changes_anything();
  return {std::move(kind), plan.look_again, standing};
}

}  // namespace shoal::manager
