#include "manager/orchestrator/extra_tasks.h"

#include <optional>

#include "manager/orchestrator/restart_policy.h"

namespace shoal::manager {
namespace {

// The only replica of a service must not go back to an original that a newer task has overtaken.
bool gives_way(const Service& service, const Surroundings& around, const Slot& slot) {
  if (slot.held == nullptr || slot.fresh == nullptr) return false;
  if (slot.held->revision != service.revision || around.is_on(*slot.held, NodePhase::kStranded)) {
    return slot.runs();
  }
  return service.spec.replicas == 1 && slot.fresh->status.state >= TaskState::kStarting;
}

bool needs_extra(const Surroundings& around, const Slot& slot) {
  if (!slot.serves_alone()) return false;
  const NodePhase phase = around.phase(slot.fresh->node_id);
  if (phase == NodePhase::kStranded) return !around.lasting_storage(*slot.fresh);
  return around.allows_extras && phase == NodePhase::kHeld;
}

}  // namespace

void plan_extra_tasks(const Service& service, const Surroundings& around, const Slots& slots,
                      WallTime now, ServicePlan& plan) {
  if (service.is_global()) return;
  const auto covers = [&](const Task& original) {
    if (!around.is_on(original, NodePhase::kStranded)) plan.extra_slots.insert(original.slot);
  };
  for (const auto& [key, slot] : slots) {
    if (gives_way(service, around, slot)) plan.stop.push_back(slot.held->id);
    if (slot.held != nullptr) covers(*slot.held);
    if (!needs_extra(around, slot)) continue;
    const std::optional<NextStart> next = next_start(service, slot, now);
    if (!next || is_ahead(plan, next->at, now)) continue;
    plan.create.push_back({key.first, NodeId(), next->attempt});
    covers(*slot.fresh);
  }
}

}  // namespace shoal::manager
