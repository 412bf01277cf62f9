#include "manager/orchestrator/stand_ins.h"

#include <algorithm>
#include <iterator>
#include <vector>

namespace shoal::manager {
namespace {

void begin_return(const Service& service, const Surroundings& around, const Slot& slot,
                  WallTime now, ServicePlan& plan) {
  const Task& stand_in = *slot.fresh;
  const NodeId& home = stand_in.stands_in_for;
  std::vector<const Task*> there;
  std::ranges::copy_if(slot.tasks, std::back_inserter(there),
                       [&](const Task* task) { return task->node_id == home; });
  const auto attempts = static_cast<size_t>(
      std::ranges::count_if(there, [&](const Task* task) { return is_older(stand_in, *task); }));
  if (there.empty() || attempts >= kMaxReturnAttempts) {
    return plan.cancel_moves.push_back(stand_in.id);
  }
  if (around.unwell.contains(home) || is_under_way(service.update)) return;
  if (!around.keeps(home, service.revision)) return plan.cancel_moves.push_back(stand_in.id);
  if (!std::ranges::all_of(there, &Task::is_over)) return;
  if (attempts != 0 && is_ahead(plan, there.back()->status.at + kReturnAgain, now)) return;
  plan.create.push_back({stand_in.slot, NodeId(), stand_in.attempt});
  plan.returning_slots.insert(stand_in.slot);
  plan.lost_slots.insert(stand_in.slot);  // The node starts them at the pace of replacements.
}

}  // namespace

bool relieves(const Surroundings& around, const Task& newer, const Task& older) {
  if (older.stands_in_for.empty() || !is_serving(older.status)) return false;
  if (is_pending(newer)) return !around.unwell.contains(older.stands_in_for);
  return newer.node_id == older.stands_in_for;
}

bool is_record_of_return(const Slot& slot, const Task& task) {
  for (const Task* marked : {slot.stand_in, slot.fresh, slot.old, slot.ready, slot.last}) {
    if (marked != nullptr && !task.node_id.empty() && marked->stands_in_for == task.node_id) {
      return true;
    }
  }
  return false;
}

void plan_stand_ins(const Service& service, const Surroundings& around, const Slots& slots,
                    WallTime now, ServicePlan& plan) {
  for (const auto& [key, slot] : slots) {
    const Task* const stand_in = slot.serves_alone() ? slot.fresh : slot.stand_in;
    if (stand_in == nullptr || stand_in->stands_in_for.empty()) continue;
    const bool no_room = slot.fresh != nullptr && is_pending(*slot.fresh);
    if (no_room || !has_stand_ins(service) || around.lasting_storage(*stand_in)) {
      plan.cancel_moves.push_back(stand_in->id);
    } else if (slot.stand_in != nullptr) {
      if (around.is_known_to_serve(slot.fresh)) plan.stop.push_back(stand_in->id);
    } else if (!around.cut_off.contains(stand_in->node_id)) {
      // A stand-in that is cut off itself is left to the rules for extra tasks.
      begin_return(service, around, slot, now, plan);
    }
  }
}

}  // namespace shoal::manager
