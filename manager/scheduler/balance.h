// plan_balance() decides how many tasks of each service each node should run. Its goals are, in
// this order:
//
//   1. Each service is even over the values of its spread labels, outermost first, and then over
//      the nodes.
//   2. The nodes have even numbers of tasks overall.
//   3. The fewest tasks move.
//
// "Even" means the least sum of squares. Without `even_load`, goals 2 and 3 change places, so the
// overall load only breaks ties. A node gets a task only if the scheduler finds it suitable.
//
// This is a minimum-cost flow with convex costs. A greedy pass gets close, and cycle canceling
// (Klein, 1967) finishes it. The result is optimal unless services compete for a node's
// reservations or host ports, which is bin packing. The moves can be made in any order in which
// each finds room. If they could wait for each other's room in a circle, the plan uses only room
// that is free now. Only in that case can a second plan improve the result. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "manager/scheduler/scheduler.h"
#include "model/services.h"

namespace shoal::manager {

// A number for each node, in the order of BalanceInput::nodes.
using PerNode = std::vector<uint32_t>;

struct BalancedService {
  const Service* service = nullptr;
  PerNode tasks;
  PerNode pinned;  // the part of `tasks` that must not move
};

struct BalanceInput {
  std::vector<const Node*> nodes;
  PerNode other_tasks;  // of the services that are not in `services`
  std::vector<BalancedService> services;
  bool even_load = false;
};

// A node that keeps more tasks of a service than goals 1 and 2 would give it.
struct Surplus {
  size_t service = 0;
  size_t node = 0;
  size_t better_node = 0;
  std::string obstacle;  // on `better_node`; empty: the tasks are pinned
};

struct Balance {
  std::vector<PerNode> tasks;  // for each service
  std::vector<Surplus> surpluses;
};

// `scheduler` holds the nodes, and all tasks that take room on them.
Balance plan_balance(const BalanceInput& input, const Scheduler& scheduler);

// Returns true if a rebalance may give tasks to the node, or take tasks from it.
bool takes_part_in_balance(const Node& node);

}  // namespace shoal::manager
