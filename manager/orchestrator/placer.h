// Placer chooses the nodes for the new and the pending tasks of one service, and counts them there.
// In order of precedence, a task goes to the node of its global slot, to the target of a rebalance,
// to a node that holds its slot's data, or to the scheduler's choice. A ready task may take the
// room of the tasks that it succeeds. An object serves one plan.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/task_loads.h"
#include "model/command.h"

namespace shoal::manager {

class Placer {
 public:
  struct Context {
    const Store& store;
    Scheduler& scheduler;
    TaskLoads& loads;
    std::shared_ptr<const Service> service;
    const SlotHomes& homes;
    // The nodes of the slots of an earlier service with the same name. May be null.
    const std::map<uint32_t, NodeId>* former_homes = nullptr;
    WallTime now;
  };

  explicit Placer(Context context);

  // `tasks` have their IDs. PlacedTask::node is set only for a global service. Returns the tasks
  // that have a node now, or a new reason to stay pending.
  std::vector<PlacedTask> place(std::vector<PlacedTask> tasks);
  bool leaves_pending() const { return leaves_pending_; }
  // About the stable slots that wait for their nodes.
  const std::vector<HealthWarning>& warnings() const { return warnings_; }

 private:
  // The placed tasks of a slot.
  struct Earlier {
    const Task* newest = nullptr;
    std::vector<TaskId> alive;
  };

  std::string obstacle_on(const NodeId& node) const;
  bool take(const NodeId& node, PlacedTask& task) const;
  // Sets the task's node, or the message with which it waits, or neither if any node will do.
  void choose_own_node(const Earlier& earlier, PlacedTask& task);
  void choose_home(const Earlier& earlier, PlacedTask& task);
  Scheduler::Placed schedule(size_t count);
  // Sets the task's generic resources on its node, or the message with which it waits.
  void assign_resources(PlacedTask& task);
  void settle(PlacedTask task);

  const Context context_;
  const Service& service_;
  std::map<SlotKey, Earlier> earlier_;
  std::vector<PlacedTask> changed_;
  std::vector<HealthWarning> warnings_;
  bool leaves_pending_ = false;
};

}  // namespace shoal::manager
