// Extra tasks cover for nodes that the eviction brake holds, since those may really be dead.
//
// An extra task is a second task in the slot of a serving task on a held node. The
// ordinary rules end this state: the newer of two tasks is removed once the node is back, and
// the extra task is simply the slot's task once the node is given up.
//
// A task without lasting storage on a stranded node gets a second task in the same way, but stops
// as soon as that one serves. Private to this folder.
#pragma once

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

void plan_extra_tasks(const Service& service, const Surroundings& around, const Slots& slots,
                      WallTime now, ServicePlan& plan);

}  // namespace shoal::manager
