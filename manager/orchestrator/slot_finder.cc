#include "manager/orchestrator/slot_finder.h"

#include <optional>

#include "manager/orchestrator/plan_moves.h"
#include "model/project_services.h"

namespace shoal::manager {

SlotFinder::SlotFinder(const Service& service, const Surroundings& around, WallTime now,
                       ServicePlan& plan)
    : service_(service),
      around_(around),
      now_(now),
      plan_(plan),
      drains_late_(drains_late(service) && !around.one_writer) {}

void SlotFinder::add(const Task& task) {
  const bool outdated = task.revision != service_.revision;
  if (task.desired == TaskState::kRemove) {
    const bool gone = task.is_over() && !around_.retains(task);
    if (gone || task.node_id.empty()) plan_.forget.push_back(task.id);
    note_outgoing(task);
    return;
  }
  if (outdated && service_.is_job() && task.is_over()) {
    return earlier_runs[key_of(service_, task)].push_back(&task);
  }
  if (const std::optional<WallTime> until = around_.awaited_until(task)) look_at(plan_, *until);
  // A deployment does not interrupt a scheduled job.
  if (outdated && service_.schedule && task.desired == TaskState::kRunning && !is_pending(task) &&
      !is_evicted(task)) {
    return;
  }
  if (outdated && (service_.is_job() || is_pending(task))) {
    // The slot may have no other task, and a scale-down must not take that for its end.
    if (task.slot != 0 && task.slot == around_.sole_slot) slots.try_emplace(key_of(service_, task));
    return remove(task);
  }
  Slot& slot = slots[key_of(service_, task)];
  if (task.desired != TaskState::kReady || task.is_over() || outdated) return add_to(slot, task);
  if (is_evicted(task) || slot.ready != nullptr) return remove(task);
  slot.ready = &task;
}

bool SlotFinder::cannot_start(const Task& task) const {
  return around_.is_on(task, NodePhase::kHung) ||
         left_behind_.contains({key_of(service_, task), task.node_id});
}

bool SlotFinder::answers(const Task& task) const {
  return !task.node_id.empty() && around_.node_of(task).answers;
}

bool SlotFinder::is_evicted(const Task& task) const {
  return !task.node_id.empty() && (!around_.may_stay(task) || around_.strands(task));
}

bool SlotFinder::is_overdue(const Task& task) {
  // A start that hangs has no grace period, and its minute is not counted twice.
  const bool start_hangs = task.status.state < TaskState::kRunning && !is_stopping(task.status) &&
                           around_.is_on(task, NodePhase::kHung);
  if (start_hangs) return !is_ahead(plan_, task.status.at + kMaxStopDelay, now_);
  const std::optional<WallTime> deadline = around_.stop_deadline(task);
  return deadline && !is_ahead(plan_, *deadline, now_);
}

bool SlotFinder::is_stuck(const Task& task) {
  if (is_serving(task.status) || service_.is_job() || !answers(task)) return false;
  // The stop counts as a restart, so a task that may yet start must not use up the last attempt.
  const Restart& policy = service_.spec.task.restart;
  const bool restarts = replaces_stopped_tasks(service_.spec) &&
                        (policy.most_attempts == 0 || is_stopping(task.status));
  return restarts && is_overdue(task) && can_be_left_behind(service_, around_, task);
}

bool SlotFinder::note_outgoing(const Task& task) {
  if (!answers(task) || task.is_over() || is_pending(task)) return false;
  const SlotKey key = key_of(service_, task);
  const bool never_starts = task.status.state < TaskState::kStarting && cannot_start(task);
  const bool overdue = never_starts || is_overdue(task);
  if (overdue || around_.is_on(task, NodePhase::kHung)) {
    if (!can_be_left_behind(service_, around_, task)) {
      unstopped.emplace(key, &task);
    } else if (overdue) {
      left_behind_.emplace(key, task.node_id);
      return false;
    }
  }
  occupied.insert(key);
  holders.emplace(key, task.node_id);
  return true;
}

void SlotFinder::remove(const Task& task) {
  plan_.remove.push_back(task.id);
  note_outgoing(task);
}

bool SlotFinder::needs_cover(const Task& original, const Task& extra) {
  if (!is_serving(original.status)) return false;
  const NodeId& node = original.node_id;
  if (around_.is_on(original, NodePhase::kStranded) && !around_.lasting_storage(original)) {
    return true;
  }
  if (extra.stands_in_for == node && !around_.is_known_to_serve(&original)) return true;
  const std::optional<WallTime> until = around_.doubted_until(node);
  return until && is_ahead(plan_, *until, now_);
}

bool SlotFinder::add_wanted(Slot& slot, const Task& task, bool draining) {
  const bool stays = task.revision == service_.revision && !draining && task.move_to.empty();
  const Task*& place = stays ? slot.fresh : slot.old;
  if (place != nullptr) {
    if (slot.held == nullptr && needs_cover(*place, task)) {
      slot.held = place;
    } else {
      // Two leaders filled the slot, or the reason for a replacement has gone.
      if (is_serving(place->status) || !is_serving(task.status)) return false;
      remove(*place);
      std::erase(slot.tasks, place);
    }
  }
  place = &task;
  slot.draining = slot.draining || draining;
  return true;
}

void SlotFinder::add_to(Slot& slot, const Task& task) {
  const PhaseRules& node = around_.node_of(task);
  const Availability availability = around_.availability(task.node_id);
  const bool draining = drains_late_ && is_serving(task.status) &&
                        availability == Availability::kDrain && node.is_heard;
  if (task.is_over()) {
    slot.over.push_back(&task);
  } else if (task.desired != TaskState::kRunning) {
    // A ready task of another revision will never start.
    if (task.desired == TaskState::kReady) plan_.stop.push_back(task.id);
    if (note_outgoing(task) && around_.may_stay(task)) slot.leaves = true;
  } else if ((is_evicted(task) && !draining) || is_stuck(task)) {
    plan_.stop.push_back(task.id);
    note_outgoing(task);
  } else if (!add_wanted(slot, task, draining)) {
    return remove(task);
  }
  slot.last = &task;
  slot.tasks.push_back(&task);
  if (!is_pending(task)) slot.lost = !answers(task);
  // An update must not stop a task whose replacement would have to wait for the same node.
  slot.paused = (around_.stays_on_node && availability == Availability::kPause) ||
                ((around_.stays_on_node || around_.one_writer) && node.is_cut_off());
  if (!is_wanted(task) && !around_.may_stay(task)) slot.evicted.insert(&task);
  if (!answers(task) && task.status.state == TaskState::kAssigned) slot.unaccepted = &task;
}

}  // namespace shoal::manager
