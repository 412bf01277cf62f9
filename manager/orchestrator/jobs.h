// The rules for the slots of a job: which of them count against its concurrency, and which come
// next. Private to this folder. Pure.
#pragma once

#include <set>

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

// Returns true if the service is a job, and a task of the slot has completed in the current run.
bool is_done(const Service& service, const Slot& slot);

// As in Swarm, a job's task that waits for its restart counts against the concurrency.
bool is_at_work(const Service& service, const Slot& slot, WallTime now);
// The result includes the slots that are left out of the plan.
size_t count_at_work(const Service& service, const Slots& slots, const Parked& parked,
                     WallTime now);

// Adds the slots that a replicated job has room to start to a narrow plan. Returns false if only a
// plan of all slots can find their numbers. `occupied` has the slots with a task that must end.
bool add_next_slots(const Service& service, const Parked& parked, const std::set<SlotKey>& occupied,
                    WallTime now, Slots& slots);

}  // namespace shoal::manager
