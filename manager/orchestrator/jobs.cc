#include "manager/orchestrator/jobs.h"

#include <algorithm>

#include "manager/orchestrator/restart_policy.h"

namespace shoal::manager {

bool is_done(const Service& service, const Slot& slot) {
  return service.is_job() && std::ranges::any_of(slot.over, [&](const Task* task) {
           return task->revision == service.revision && task->status.state == TaskState::kComplete;
         });
}

bool is_at_work(const Service& service, const Slot& slot, WallTime now) {
  if (slot.old != nullptr || slot.ready != nullptr) return true;
  const bool done = is_done(service, slot);
  // The plan withdraws a successor that a completed slot has not started.
  if (slot.fresh != nullptr) return !done || slot.fresh->status.state >= TaskState::kStarting;
  return slot.last != nullptr && !done && next_start(service, slot, now);
}

size_t count_at_work(const Service& service, const Slots& slots, const Parked& parked,
                     WallTime now) {
  const auto works = [&](const auto& item) { return is_at_work(service, item.second, now); };
  return parked.at_work + static_cast<size_t>(std::ranges::count_if(slots, works));
}

bool add_next_slots(const Service& service, const Parked& parked, const std::set<SlotKey>& occupied,
                    WallTime now, Slots& slots) {
  const ServiceSpec& spec = service.spec;
  const uint32_t last =
      std::max(parked.last_replica, slots.empty() ? 0 : slots.rbegin()->first.first);
  const bool has_gap = last != slots.size() + parked.replicas;
  if (has_gap || last > spec.replicas || spec.most_concurrent == 0 || !occupied.empty()) {
    return false;
  }
  const size_t busy =
      std::min<size_t>(count_at_work(service, slots, parked, now), spec.most_concurrent);
  const size_t room =
      std::min({spec.most_concurrent - busy, size_t{spec.replicas - last}, kSlotsPerPlan});
  for (uint32_t i = 1; i <= room; ++i) slots.try_emplace({last + i, NodeId()});
  return true;
}

}  // namespace shoal::manager
