// A stand-in is a task that was placed while the eviction brake held the node of its slot. If the
// original turns out to have ended, the stand-in would keep the replica on the nodes that happened
// to boot first. So the replica moves back when its node works again.
//
// Task::stands_in_for names that node, and passes to the slot's later tasks while the node is down.
// The return is an ordinary move (plan_moves.h), whose request clears the mark. Private to this
// folder.
#pragma once

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

// Returns true if the service's replicas move back, unless they have lasting storage.
inline bool has_stand_ins(const Service& service) {
  return service.spec.mode == ServiceMode::kReplicated && service.spec.replicas > 1;
}

// Returns true if this ended task must not be forgotten, because a change of its node wakes the
// slot through it.
bool is_record_of_return(const Slot& slot, const Task& task);

// Clears the marks that can no longer lead to a move. Returns the first stand-in whose node works
// again, or null.
const Task* review_stand_ins(const Service& service, const Surroundings& around, const Slots& slots,
                             ServicePlan& plan);

// Nobody has asked for these moves, so they go one at a time, and only while others serve.
bool may_move_back(const Service& service, const Surroundings& around, const Slots& slots);

}  // namespace shoal::manager
