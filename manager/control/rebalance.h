// plan_rebalance() chooses the tasks that `shoal service rebalance` moves. It translates the store
// for plan_balance(), and decides which tasks must stay. Pure. A plan is valid until the store
// changes.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager::control {

struct PlannedMove {
  const Task* task = nullptr;
  NodeId to;
  bool in_progress = false;  // An earlier rebalance has marked the task.
};

// An even distribution would move this task, or another one of its service on its node.
struct PlannedStay {
  const Service* service = nullptr;
  const Task* task = nullptr;  // null: all tasks of the service
  std::string reason;
};

struct RebalancePlan {
  std::vector<PlannedMove> moves;  // by service name and slot, as are the stays
  std::vector<PlannedStay> stays;
};

// Without `services`, it plans for all replicated services, and also evens out the nodes' total
// numbers of tasks. kNotFound; kInvalidArgument for a service that is not replicated.
Result<RebalancePlan> plan_rebalance(const Store& store, std::span<const std::string> services,
                                     const SummarizeContainer& summarize);

}  // namespace shoal::manager::control
