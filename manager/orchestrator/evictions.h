// Evictions that can be undone.
//
// A serving task whose only fault is that its node is down gets a revocable stop. If the node
// returns before a successor has been told to start, the task is kept and the successor is
// canceled. The stop becomes final as soon as a successor is told to start, or another reason to
// stop the task arises. A task is not kept while its node cannot confirm that it runs. These
// functions are pure.
#pragma once

#include <span>
#include <vector>

#include "manager/orchestrator/plan_tasks.h"

namespace shoal::manager {

// One plan keeps at most this many tasks.
inline constexpr size_t kMaxKept = 500;

// Takes the tasks whose stop can be revocable out of `stop`, and returns them.
std::vector<TaskId> take_revocable(const Service& service, std::span<const Task* const> tasks,
                                   const Surroundings& around, std::vector<TaskId>& stop);

// Decides about the revocable tasks. Returns true if nothing else may be planned this time.
bool plan_returns(const Service& service, std::span<const Task* const> tasks,
                  const Surroundings& around, WallTime now, ServicePlan& plan);

}  // namespace shoal::manager
