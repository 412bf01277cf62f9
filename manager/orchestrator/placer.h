// Placer chooses the nodes for the new and the pending tasks of one service, and counts them there.
// In order of precedence, a task goes to the node of its global slot, to the target of a move,
// to a node that holds its slot's data or its container's files, or to the scheduler's choice. That
// choice avoids the nodes on which the slot's stored tasks have failed, so a new leader avoids them
// too. A ready task may take the room of the tasks that it succeeds. An object serves one plan.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "manager/orchestrator/copy_finder.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/task_loads.h"
#include "model/command.h"

namespace shoal::manager {

// Returns true if the task is pending because a network has no address left.
bool lacks_address(const Task& task);
// Returns the message of a pending task, without the figures that a full network reports. It only
// groups the slots whose messages a plan would rewrite together.
std::string reason_to_wait(const Task& pending);

class Placer {
 public:
  struct Context {
    const Store& store;
    Scheduler& scheduler;
    TaskLoads& loads;
    std::shared_ptr<const Service> service;
    std::span<const Task* const> tasks;  // of the slots that the plan has seen
    const SlotHomes& homes;
    CopyFinder& finder;
    WallTime now;
    bool marks_stand_ins = false;
  };

  explicit Placer(Context context);

  // `tasks` have their IDs. PlacedTask::node is set only for a global service. Returns the tasks
  // that have a node now, or a new reason to stay pending.
  std::vector<PlacedTask> place(std::vector<PlacedTask> tasks);
  // About the slots that wait for their nodes.
  const std::vector<HealthWarning>& warnings() const { return warnings_; }

 private:
  // The placed tasks of a slot.
  struct Earlier {
    const Task* newest = nullptr;
    std::vector<TaskId> alive;
    std::vector<const Task*> failed;
    const Task* old = nullptr;  // It is to run, also after this plan.
    bool has_ready = false;
    std::vector<const Task*> tasks;  // only if the service keeps its layers (kept_layers.h)

    // The newest task may be the failed successor of one that still runs.
    const Task* previous() const { return old != nullptr ? old : newest; }
  };

  std::string obstacle_on(const NodeId& node) const;
  bool take(const NodeId& node, PlacedTask& task) const;
  // Sets the task's node, or the message with which it waits, or neither if any node will do.
  void choose_own_node(const Earlier& earlier, PlacedTask& task);
  void choose_home(const Earlier& earlier, PlacedTask& task);
  // These two place the task of a slot without a home, or set the message with which it waits.
  void choose_by_copies(const Earlier& earlier, PlacedTask& task);
  void choose_first_user(const Earlier& earlier, const CopySearch& found, PlacedTask& task);
  // Keeps a released slot off the nodes of 0.6.0, which would start it on any files that they have.
  void choose_upgraded_node(const Earlier& earlier, PlacedTask& task);
  // Keeps the task on the node of its slot's writers. Returns false if they do not restrict it.
  bool follow_writers(const Earlier& earlier, PlacedTask& task);
  // Returns PlacedTask::stands_in_for for the slot's next task.
  NodeId absent_node(const Earlier& earlier) const;
  Scheduler::Avoided failed_on(const Earlier& earlier) const;
  Scheduler::Avoided avoided_by(const Earlier& earlier, const PlacedTask& task) const;
  Scheduler::Placed schedule(std::span<const Scheduler::Avoided> tasks);
  std::vector<PlacedTask> place_all(std::vector<PlacedTask> tasks);
  // Sets the task's generic resources on its node, or the message with which it waits.
  void assign_resources(PlacedTask& task);
  void settle(PlacedTask task);

  const Context context_;
  const Service& service_;
  std::map<SlotKey, Earlier> earlier_;
  std::vector<PlacedTask> changed_;
  std::vector<HealthWarning> warnings_;
};

}  // namespace shoal::manager
