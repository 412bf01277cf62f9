#include "manager/orchestrator/plan_moves.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <set>

#include "manager/orchestrator/restart_policy.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

// The tasks of other services do not wake this one when they make room.
constexpr Duration kRoomAgain = std::chrono::seconds(1);

bool is_marked(const Slot& slot) { return slot.old != nullptr && !slot.old->move_to.empty(); }

enum class Move { kNone, kDue, kBusy, kFailed, kStuck };

// Returns how far the slot is with its last move. `since` is the time of the oldest open request.
Move state_of_move(const Service& service, const Slot& slot, WallTime since, WallTime now,
                   ServicePlan& plan) {
  const UpdateConfig& how = service.spec.update;
  const auto moved = std::find_if(slot.tasks.rbegin(), slot.tasks.rend(),
                                  [&](const Task* task) { return !task->move_to.empty(); });
  if (moved == slot.tasks.rend()) return Move::kNone;
  const auto is_busy = [&] {
    return !slot.runs() || is_ahead(plan, slot.fresh->status.running_at + how.delay, now);
  };
  if ((*moved)->move_requested_at < since) {
    // The move of an earlier request keeps its turn, but its failures do not count again.
    if (moved == slot.tasks.rbegin()) {
      return slot.old == nullptr && next_start(service, slot, now) ? Move::kBusy : Move::kNone;
    }
    const bool succeeds = *std::prev(moved) == slot.fresh;
    return succeeds && !is_pending(*slot.fresh) && is_busy() ? Move::kBusy : Move::kNone;
  }
  const auto failed = [&](const Task* task) {
    return task->created_at >= (*moved)->move_requested_at && ended_early(*task, how);
  };
  if (std::any_of(slot.tasks.rbegin(), moved, failed)) return Move::kFailed;
  if (slot.fresh == nullptr) {
    if (slot.old != nullptr) return slot.old == *moved && !slot.draining ? Move::kDue : Move::kNone;
    return next_start(service, slot, now) ? Move::kBusy : Move::kNone;
  }
  if (is_pending(*slot.fresh)) return Move::kStuck;
  return is_busy() ? Move::kBusy : Move::kNone;
}

}  // namespace

bool drains_late(const Service& service) {
  return service.spec.mode == ServiceMode::kReplicated && !stops_first(service) &&
         replaces_stopped_tasks(service.spec);
}

void plan_drain(const Service& service, const Surroundings& around, const Slots& slots,
                WallTime now, Replacer& replacer, ServicePlan& plan) {
  const auto serves = [](const Task* task) { return task != nullptr && is_serving(task->status); };
  const std::set<TaskId> stopped(plan.stop.begin(), plan.stop.end());
  const bool others_serve = std::ranges::any_of(slots, [&](const auto& item) {
    const Slot& slot = item.second;
    return around.is_known_to_serve(slot.fresh) ||
           (around.is_known_to_serve(slot.old) && !slot.draining &&
            (slot.weight > 1 || !stopped.contains(slot.old->id)));
  });
  for (const auto& [key, slot] : slots) {
    if (!slot.draining || serves(slot.fresh)) continue;
    // The move itself uses up no restart attempt, but failed successors do.
    const uint32_t first = slot.old->revision == service.revision ? slot.old->attempt : 0;
    const Task& last = *slot.last;
    std::optional<NextStart> next = NextStart{WallTime(), first};
    if (slot.fresh != nullptr) {
      next->attempt = slot.fresh->attempt;
    } else if (last.is_over() && is_wanted(last) && last.revision == service.revision) {
      next = next_start(service, slot, now);
    }
    const bool pending = slot.fresh != nullptr && is_pending(*slot.fresh);
    const bool stuck = !next || next->attempt >= first + kMaxDrainFailures ||
                       (pending && around.lacks_node(*slot.fresh));
    if (stuck && others_serve) {
      plan.stop.push_back(slot.old->id);
      continue;
    }
    if (stuck || pending) plan.undrained.push_back(slot.old);
    if (slot.fresh == nullptr && next && !is_ahead(plan, next->at, now)) {
      replacer.start(slot, next->attempt);
    }
  }
}

bool plan_rebalance(const Service& service, const Surroundings& around, const Slots& slots,
                    WallTime now, Replacer& replacer, ServicePlan& plan) {
  std::optional<WallTime> since;
  std::vector<const Slot*> marked;
  for (const auto& [key, slot] : slots) {
    if (!is_marked(slot)) continue;
    // An update and a drain replace the task anyway, and may wait for a long time.
    if (slot.old->revision != service.revision || is_under_way(service.update) || slot.draining) {
      plan.cancel_moves.push_back(slot.old->id);
    }
    since = std::min(slot.old->move_requested_at, since.value_or(slot.old->move_requested_at));
    marked.push_back(&slot);
  }
  if (!since || !plan.cancel_moves.empty()) return since.has_value();
  if (around.parked.narrow) {
    plan.needs_all_slots = true;
    return true;
  }

  const UpdateConfig& how = service.spec.update;
  std::vector<const Slot*> due;
  size_t busy = 0;
  size_t failures = 0;
  bool stuck = false;
  for (const auto& [key, slot] : slots) {
    const Move move = state_of_move(service, slot, *since, now, plan);
    if (move == Move::kDue) due.push_back(&slot);
    if (move == Move::kBusy) ++busy;
    if (move == Move::kFailed) ++failures;
    if (move == Move::kFailed && is_marked(slot)) plan.cancel_moves.push_back(slot.old->id);
    stuck = stuck || move == Move::kStuck;
  }
  if (stuck || exceeds_failure_ratio(how, failures, slots.size())) {
    plan.cancel_moves.clear();
    for (const Slot* slot : marked) plan.cancel_moves.push_back(slot->old->id);
    return true;
  }
  const size_t limit = how.parallelism == 0 ? slots.size() : how.parallelism;
  std::vector<TaskId> impossible;
  // A successor that is being prepared keeps its turn, and already has its room.
  const auto has_begun = [](const Slot* slot) {
    return slot->ready != nullptr && !is_pending(*slot->ready);
  };
  std::ranges::stable_partition(due, has_begun);
  for (const Slot* slot : due) {
    if (busy >= limit) break;
    const Room::Kind room = has_begun(slot) ? Room::Kind::kFree : around.room_at_target(*slot->old);
    if (room == Room::Kind::kFree) {
      replacer.replace(*slot, slot->old->attempt);
      ++busy;
    } else if (room == Room::Kind::kAfterStop &&
               now < slot->old->move_requested_at + kMaxWaitForRoom) {
      look_at(plan, now + kRoomAgain);
    } else {
      impossible.push_back(slot->old->id);
    }
  }
  // A move that is under way may yet make room for the others.
  if (busy == 0)
    plan.cancel_moves.insert(plan.cancel_moves.end(), impossible.begin(), impossible.end());
  return true;
}

}  // namespace shoal::manager
