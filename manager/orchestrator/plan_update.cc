// Rolling updates; see plan_tasks.h.
#include <algorithm>
#include <string>

#include "manager/orchestrator/restart_policy.h"
#include "manager/orchestrator/slots.h"

namespace shoal::manager {
namespace {

// Whether this update made it, and it ended by itself.
bool ended_in_update(const Service& service, const Task& task) {
  return task.is_over() && task.revision == service.revision &&
         task.desired == TaskState::kRunning && task.created_at >= service.update.started_at;
}

// The restart policy applies to an update's own failed tasks.
std::optional<NextStart> next_in_update(const Service& service, const Slot& slot, WallTime now) {
  return ended_in_update(service, *slot.last) ? next_start(service, slot, now) : NextStart();
}

// Slots in which a task of this update ended too soon, however often.
size_t count_failures(const Service& service, const Slots& slots, const UpdateConfig& how) {
  const auto failed = [&](const Task* task) {
    const TaskStatus& status = task->status;
    return ended_in_update(service, *task) &&
           (status.running_at == WallTime() || status.at - status.running_at < how.monitor);
  };
  return static_cast<size_t>(std::ranges::count_if(
      slots, [&](const auto& item) { return std::ranges::any_of(item.second.over, failed); }));
}

void fail(const Service& service, const UpdateConfig& how, size_t failures, bool back, WallTime now,
          ServicePlan& plan) {
  UpdateStatus status = service.update;
  status.completed_at = now;
  status.message = std::to_string(failures) + (failures == 1 ? " task" : " tasks") +
                   " of the new revision failed: see \"shoal service ps " + service.spec.name +
                   "\"";
  if (how.on_failure == FailureAction::kRollback && !back && service.previous) {
    plan.roll_back = true;
    return;
  }
  status.state = back ? UpdateState::kRollbackPaused : UpdateState::kPaused;
  plan.update = std::move(status);
}

// How far an update is.
struct Progress {
  std::vector<const Slot*> due;  // whose old task may be replaced now
  size_t busy = 0;               // slots that count against the parallelism
  bool waits = false;            // for a new task to be trusted, or to be tried again
  size_t given_up = 0;           // slots that keep their old task: the restart policy says no more
};

Progress progress_of(const Service& service, const Slots& slots, const UpdateConfig& how,
                     WallTime now, ServicePlan& plan) {
  Progress out;
  const auto is_ahead = [&](WallTime time) {
    if (time > now) look_at(plan, time);
    return time > now;
  };
  for (const auto& [key, slot] : slots) {
    if (slot.paused) continue;
    if (slot.old != nullptr && slot.fresh == nullptr) {
      const std::optional<NextStart> next = next_in_update(service, slot, now);
      if (!next) {
        ++out.given_up;
      } else if (is_ahead(next->at)) {
        out.waits = true;
      } else {
        out.due.push_back(&slot);
      }
    } else if (slot.runs()) {
      if (slot.fresh->created_at < service.update.started_at) continue;
      const WallTime since = slot.fresh->status.running_at;
      if (is_ahead(since + how.delay)) ++out.busy;
      if (is_ahead(since + how.monitor)) out.waits = true;
    } else {
      // A slot whose new task ended waits for its restart, which is no reason to wait for it.
      const bool ended = slot.fresh == nullptr && !slot.leaves && slot.last != nullptr &&
                         slot.last->revision == service.revision && slot.last->is_over();
      const bool stays_empty = !slot.is_inhabited() && !next_start(service, slot, now);
      if (!ended && !stays_empty) ++out.busy;
    }
  }
  return out;
}

// An update that went past a paused node goes on when that is active again.
void resume(const Service& service, const Slots& slots, WallTime now, ServicePlan& plan) {
  const UpdateState state = service.update.state;
  if (state != UpdateState::kCompleted && state != UpdateState::kRolledBack) return;
  const auto is_behind = [](const auto& item) {
    return item.second.old != nullptr && item.second.fresh == nullptr && !item.second.paused;
  };
  if (std::ranges::none_of(slots, is_behind)) return;
  plan.update.emplace();
  plan.update->state =
      state == UpdateState::kCompleted ? UpdateState::kUpdating : UpdateState::kRollingBack;
  plan.update->started_at = now;
  plan.update->message = "resuming on a node that is no longer paused";
}

}  // namespace

void plan_update(const Service& service, const Slots& slots, WallTime now, ServicePlan& plan) {
  // Of start-first; also when the update was paused since the new one was made.
  for (const auto& [key, slot] : slots) {
    if (slot.old != nullptr && slot.fresh != nullptr && slot.runs())
      plan.stop.push_back(slot.old->id);
  }
  const bool back = service.update.state == UpdateState::kRollingBack;
  if (service.update.state != UpdateState::kUpdating && !back) {
    return resume(service, slots, now, plan);
  }
  const UpdateConfig& how = back ? service.spec.rollback : service.spec.update;
  const size_t failures = count_failures(service, slots, how);
  if (how.on_failure != FailureAction::kContinue &&
      static_cast<double>(failures) > how.most_failures * static_cast<double>(slots.size())) {
    return fail(service, how, failures, back, now, plan);
  }

  auto [due, busy, waits, given_up] = progress_of(service, slots, how, now, plan);
  if (due.empty() && busy == 0 && !waits) {
    if (given_up > 0) return fail(service, how, given_up, back, now, plan);
    plan.update = service.update;
    plan.update->state = back ? UpdateState::kRolledBack : UpdateState::kCompleted;
    plan.update->completed_at = now;
    plan.update->message = back ? "rollback completed" : "update completed";
    return;
  }
  // What does not run is no loss; and a slot that keeps failing is not to hold up the others.
  std::ranges::stable_sort(due, {}, [&](const Slot* slot) {
    return std::pair(ended_in_update(service, *slot->last), slot->runs());
  });
  const size_t most = how.parallelism == 0 ? slots.size() : how.parallelism;
  for (const Slot* slot : due) {
    if (busy++ >= most) break;
    if (stops_first(service)) {
      plan.stop.push_back(slot->old->id);
      continue;
    }
    plan.create.push_back({slot->old->slot, service.is_global() ? slot->old->node_id : NodeId(),
                           next_in_update(service, *slot, now).value_or(NextStart()).attempt});
  }
}

}  // namespace shoal::manager
