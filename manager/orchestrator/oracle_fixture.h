// For tests: compares the incremental plans of an orchestrator with plans of all slots.
#pragma once

#include <algorithm>
#include <string>

#include "manager/orchestrator/orchestrator.h"

namespace shoal::manager {

// Returns the first part in which the plans differ, or "".
inline std::string first_difference(const ServicePlan& plan, const ServicePlan& complete) {
  if (plan.create != complete.create) return "create";
  if (plan.start != complete.start) return "start";
  if (plan.stop != complete.stop) return "stop";
  if (plan.remove != complete.remove) return "remove";
  if (plan.forget != complete.forget) return "forget";
  if (plan.update != complete.update) return "update";
  if (plan.roll_back != complete.roll_back) return "roll_back";
  if (plan.adopt != complete.adopt) return "adopt";
  if (plan.cancel_moves != complete.cancel_moves) return "cancel_moves";
  if (plan.undrained != complete.undrained) return "undrained";
  if (plan.unstopped != complete.unstopped) return "unstopped";
  if (plan.returning != complete.returning) return "returning";
  if (plan.keep != complete.keep) return "keep";
  if (plan.extra_slots != complete.extra_slots) return "extra_slots";
  if (plan.interim != complete.interim) return "interim";
  for (const NewTask& task : plan.create) {
    if (plan.lost_slots.count(task.slot) != complete.lost_slots.count(task.slot))
      return "lost_slots";
  }
  // An earlier time does no harm.
  const bool late =
      complete.look_again && (!plan.look_again || plan.look_again > complete.look_again);
  return late ? "look_again" : "";
}

inline std::string first_difference(const Decision& decision, const Decision& complete) {
  const SlotHomes& homes = decision.homes;
  if (homes.changed_records() != complete.homes.changed_records()) return "slot records";
  if (homes.release_command({}) != complete.homes.release_command({})) return "released homes";
  if (homes.unused_endpoint(decision.tasks) != complete.homes.unused_endpoint(complete.tasks)) {
    return "the unused endpoint";
  }
  const auto same = [](std::span<const Home> a, std::span<const Home> b) {
    return std::ranges::equal(a, b, {}, &Home::task, &Home::task);
  };
  for (const auto& [slot, all] : complete.homes.all()) {
    if (!same(homes.left_behind(slot), complete.homes.left_behind(slot))) return "data left behind";
  }
  for (const NewTask& task : complete.plan.create) {
    if (!same(homes.of(task.slot), complete.homes.of(task.slot))) return "a new task's homes";
  }
  for (const Task* task : complete.tasks) {
    if (is_pending(*task) && !same(homes.of(task->slot), complete.homes.of(task->slot))) {
      return "a pending task's homes";
    }
  }
  return first_difference(decision.plan, complete.plan);
}

// Returns "" if each service's incremental plan equals its complete plan.
inline std::string compare_plans(const Store& store, Orchestrator& orchestrator, WallTime now) {
  using Scope = Orchestrator::Scope;
  if (!orchestrator.leading()) return "";
  for (const Service* service : store.services()) {
    const std::string part =
        first_difference(*orchestrator.preview(service->id, Scope::kIncremental, now),
                         *orchestrator.preview(service->id, Scope::kComplete, now));
    if (!part.empty()) return "the plans of service " + service->spec.name + " differ in " + part;
  }
  return "";
}

// Call it when nothing is proposed or awaits its answer. Returns "" unless a service has missed a
// wake-up, or will miss one.
inline std::string find_missed_work(const Store& store, Orchestrator& orchestrator, WallTime now) {
  if (!orchestrator.leading()) return "";
  const std::optional<WallTime> deadline = orchestrator.next_deadline();
  if (deadline && *deadline <= now + kRefusedAgain) return "";  // Work may be left over.
  for (const Service* service : store.services()) {
    ServicePlan plan = orchestrator.preview(service->id, Orchestrator::Scope::kComplete, now)->plan;
    // StartPace holds such tasks back for a while.
    std::erase_if(plan.create, [&](const NewTask& task) {
      return deadline &&
             (plan.lost_slots.contains(task.slot) || plan.extra_slots.contains(task.slot));
    });
    if (plan.changes_anything()) return "service " + service->spec.name + " was not woken";
    if (plan.look_again && (!deadline || deadline > plan.look_again)) {
      return "service " + service->spec.name + " will be woken too late";
    }
  }
  return "";
}

}  // namespace shoal::manager
