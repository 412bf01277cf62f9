// A stand-in is a task that was placed while the eviction brake held the node of its slot. If the
// original turns out to have ended, the stand-in would keep the replica on the nodes that happened
// to boot first. So the replica moves back when its node works again, always start-first.
//
// Task::stands_in_for names that node, and passes to the slot's later tasks while the node is down.
// The mark is cleared if the move is impossible or keeps failing. Private to this folder.
#pragma once

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

inline constexpr size_t kMaxReturnAttempts = 3;
// A host that has just booted may still lack its mounts or its registry.
inline constexpr Duration kReturnAgain = std::chrono::seconds(30);

// Returns true if the service's replicas move back, unless they have lasting storage.
inline bool has_stand_ins(const Service& service) {
  return service.spec.mode == ServiceMode::kReplicated && service.spec.replicas > 1;
}

// Returns true if `newer` was created to take the replica back from `older`.
bool relieves(const Surroundings& around, const Task& newer, const Task& older);

// Returns true if this ended task must not be forgotten. Through it, a change of its node wakes the
// slot, and it may count as a failed attempt.
bool is_record_of_return(const Slot& slot, const Task& task);

void plan_stand_ins(const Service& service, const Surroundings& around, const Slots& slots,
                    WallTime now, ServicePlan& plan);

}  // namespace shoal::manager
