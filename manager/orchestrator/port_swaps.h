// Finds updates that wait for each other's host-mode ports.
//
// An update stops a task only when its successor has a node. If services swap their ports, no
// successor ever gets one, so one old task has to stop unprepared. That happens only while none of
// these updates can take another step, and only if each would have room without their old tasks.
// A mistyped constraint or a port that another service keeps therefore still stops nothing. Pure.
#pragma once

#include <span>

#include "manager/orchestrator/decision.h"

namespace shoal::manager {

inline bool has_host_ports(const Service& service) { return needs_room({}, service.spec.ports); }

// This is Surroundings::blocks_swap. It reads all services, and the tasks of those that are being
// updated and have host-mode ports.
const Task* find_swap_blocker(const Decision::Context& context,
                              std::span<const Task* const> old_tasks);

}  // namespace shoal::manager
