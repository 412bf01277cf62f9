// StartPace keeps the replacements for lost nodes from overwhelming the nodes that remain. It knows
// which tasks each node has yet to start, and a node gets more only as it gets through these.
//
// This is a pure core with one owner.
#pragma once

#include <chrono>
#include <map>
#include <unordered_map>
#include <vector>

#include "manager/orchestrator/plan_tasks.h"
#include "manager/orchestrator/task_loads.h"
#include "manager/store/store.h"

namespace shoal::manager {

// A node has at most this many replacements to start for each CPU, within the two bounds below.
inline constexpr size_t kStartsPerCpu = 4;
inline constexpr size_t kMinStarts = 8;
inline constexpr size_t kMaxStarts = 64;
// A task that takes longer, such as one with a large image, no longer holds up the others.
inline constexpr Duration kSlowStart = std::chrono::seconds(30);
// A node has room to spare for extra tasks until it runs this many times as many tasks as the
// average held node, and in any case up to kMinSpareTasks. Most tasks reserve nothing, so the
// scheduler alone would put a whole cluster's tasks on one node.
inline constexpr size_t kSpareFactor = 3;
inline constexpr size_t kMinSpareTasks = 16;

class StartPace {
 public:
  StartPace(const Store& store, TaskLoads& loads) : store_(store), loads_(loads) {}

  void clear();
  // Follows what the store says of the task.
  void recount(const TaskId& id);
  // Removes the tasks that have to wait from `placed` and from the loads, and counts the others.
  // Returns true if it removed any.
  bool admit(const ServicePlan& plan, const std::set<NodeId>& held, WallTime now,
             std::vector<PlacedTask>& placed);

 private:
  void add(const TaskId& id, const NodeId& node, WallTime since);
  void remove(const TaskId& id);
  bool is_busy(const NodeId& node, WallTime now);
  size_t spare_limit(const std::set<NodeId>& held) const;

  const Store& store_;
  TaskLoads& loads_;
  std::unordered_map<TaskId, std::pair<NodeId, WallTime>> starting_;
  std::map<NodeId, std::set<std::pair<WallTime, TaskId>>> by_node_;
};

}  // namespace shoal::manager
