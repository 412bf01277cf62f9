// Keeps tasks across a change of placement. A task becomes one of the wanted revision if its own
// revision differs only in constraints, preferences, platforms or the maximum per node, and its
// node still qualifies. A task above a lowered maximum stays only if no other node has room for it.
// The update then replaces the other tasks. Private to this folder.
#pragma once

#include <span>

#include "manager/orchestrator/plan_tasks.h"

namespace shoal::manager {

// `tasks` are those of the plan, oldest first. The plan is empty unless it adopts a task.
ServicePlan plan_adoption(const Service& service, std::span<const Task* const> tasks,
                          const Surroundings& around);

}  // namespace shoal::manager
