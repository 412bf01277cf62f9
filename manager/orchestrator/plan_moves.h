// Moves running tasks to other nodes without a new revision. Private to this folder.
//
// A drain moves all tasks of the node at the same time, in the service's update order. Under
// start-first, a task serves until its successor does. If the successor stays pending or keeps
// failing, the task is stopped all the same, unless no other replica is known to serve.
//
// A rebalance, or the return of a stand-in, sets Task::move_to. Such a move follows all update
// settings. A move that is impossible is canceled, and so are the remaining moves when too many
// successors fail or an update begins.
#pragma once

#include "manager/orchestrator/replacer.h"

namespace shoal::manager {

// A drain stops waiting for a successor after this many failures.
inline constexpr uint32_t kMaxDrainFailures = 3;
// A move waits at most this long for other services to make room, since they may wait for it too.
inline constexpr Duration kMaxWaitForRoom = std::chrono::minutes(10);

// Returns true if the service's tasks keep serving on a drained node until they have successors.
bool drains_late(const Service& service);

// Call this after the other steps, since a task that they stop does not serve.
void plan_drain(const Service& service, const Surroundings& around, const Slots& slots,
                WallTime now, Replacer& replacer, ServicePlan& plan);

// Returns true while a task is still to be moved.
bool plan_rebalance(const Service& service, const Surroundings& around, const Slots& slots,
                    WallTime now, Replacer& replacer, ServicePlan& plan);

}  // namespace shoal::manager
