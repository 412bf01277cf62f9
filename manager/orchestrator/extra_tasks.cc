#include "manager/orchestrator/extra_tasks.h"

#include <optional>

#include "manager/orchestrator/restart_policy.h"

namespace shoal::manager {
namespace {

// The only replica of a service must not go back to an original that a newer task has overtaken.
bool gives_way(const Service& service, const Slot& slot) {
  if (slot.held == nullptr || slot.fresh == nullptr) return false;
  if (slot.held->revision != service.revision) return slot.runs();
  return service.spec.replicas == 1 && slot.fresh->status.state >= TaskState::kStarting;
}

bool needs_extra(const Surroundings& around, const Slot& slot) {
  return slot.fresh != nullptr && around.held.contains(slot.fresh->node_id) && slot.runs() &&
         slot.held == nullptr && slot.old == nullptr && slot.ready == nullptr && !slot.leaves;
}

}  // namespace

void plan_extra_tasks(const Service& service, const Surroundings& around, const Slots& slots,
                      WallTime now, ServicePlan& plan) {
  if (around.doubted.empty()) return;
  for (const auto& [key, slot] : slots) {
    if (gives_way(service, slot)) plan.stop.push_back(slot.held->id);
    if (slot.held != nullptr) plan.extra_slots.insert(key.first);
    if (!around.allows_extras || !needs_extra(around, slot)) continue;
    const std::optional<NextStart> next = next_start(service, slot, now);
    if (!next || is_ahead(plan, next->at, now)) continue;
    plan.create.push_back({key.first, NodeId(), next->attempt});
    plan.extra_slots.insert(key.first);
  }
}

}  // namespace shoal::manager
