// Describes the cluster to plan_tasks(). It is pure.
#pragma once

#include "manager/orchestrator/plan_tasks.h"
#include "manager/orchestrator/rooms.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/store/store.h"

namespace shoal::manager {

// Sets the members that depend on the slots that `homes` knows. They refer to `homes`.
void consult_homes(const SlotHomes& homes, Surroundings& around);

// The result refers to all four arguments. The caller adds what only the leader remembers.
Surroundings surroundings_of(const Store& store, const Service& service, const SlotHomes& homes,
                             Rooms& rooms);

// Sets Surroundings::eligible. `slots` are the slots of a global service that the plan sees.
void find_eligible_nodes(const Store& store, const Service& service,
                         std::span<const Task* const> tasks, std::span<const NodeId> slots,
                         Surroundings& around);

}  // namespace shoal::manager
