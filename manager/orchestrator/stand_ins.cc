#include "manager/orchestrator/stand_ins.h"

#include <algorithm>

namespace shoal::manager {

bool is_record_of_return(const Slot& slot, const Task& task) {
  for (const Task* marked : {slot.fresh, slot.old, slot.ready, slot.last}) {
    if (marked != nullptr && !task.node_id.empty() && marked->stands_in_for == task.node_id) {
      return true;
    }
  }
  return false;
}

const Task* review_stand_ins(const Service& service, const Surroundings& around, const Slots& slots,
                             ServicePlan& plan) {
  const Task* due = nullptr;
  for (const auto& [key, slot] : slots) {
    if (!slot.serves_alone() || slot.fresh->stands_in_for.empty()) continue;
    const Task& stand_in = *slot.fresh;
    const NodeId& home = stand_in.stands_in_for;
    const auto is_there = [&home](const Task* task) { return task->node_id == home; };
    const auto is_alive_there = [&](const Task* task) {
      return is_there(task) && !task->is_over();
    };
    if (!has_stand_ins(service) || around.lasting_storage(stand_in) ||
        std::ranges::none_of(slot.tasks, is_there)) {
      plan.cancel_moves.push_back(stand_in.id);
    } else if (due == nullptr && around.phase(home) == NodePhase::kWorking &&
               around.is_known_to_serve(&stand_in) &&
               std::ranges::none_of(slot.tasks, is_alive_there)) {
      due = &stand_in;
    }
  }
  return due;
}

bool may_move_back(const Service& service, const Surroundings& around, const Slots& slots) {
  if (is_under_way(service.update)) return false;
  size_t serving = 0;
  for (const auto& [key, slot] : slots) {
    const bool starts = slot.fresh != nullptr && !is_pending(*slot.fresh) && !slot.runs();
    if (starts || slot.leaves) return false;
    if (around.is_known_to_serve(slot.current())) serving += slot.weight;
  }
  return serving > 1;
}

}  // namespace shoal::manager
