// SlotFinder sorts the tasks of a service into slots. Tasks that must not stay are stopped along
// the way. An object serves one plan. Private to this folder.
//
// A slot waits for a task that must end, as long as its node answers. Without lasting storage, an
// overdue task is left behind instead, and the slot goes on as if that task had ended.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

class SlotFinder {
 public:
  SlotFinder(const Service& service, const Surroundings& around, WallTime now, ServicePlan& plan);

  // Tasks must be added from the oldest to the newest.
  void add(const Task& task);
  // Returns true if the task's node hangs, or has a task of the same slot that was left behind.
  bool cannot_start(const Task& task) const;

  Slots slots;
  // The slots that wait for a task to end. That includes the slots of removed replicas, which are
  // not in `slots`.
  std::set<SlotKey> occupied;
  std::set<std::pair<SlotKey, NodeId>> holders;  // the same slots, with the nodes of those tasks
  std::map<SlotKey, const Task*> unstopped;      // See Slot::unstopped.
  std::map<SlotKey, std::vector<const Task*>> earlier_runs;  // of a job, oldest first

 private:
  bool answers(const Task& task) const;
  bool is_evicted(const Task& task) const;
  bool is_overdue(const Task& task);
  // Returns true if a wanted task neither serves nor ends, and must make way for another one.
  bool is_stuck(const Task& task);
  // Returns true if the slot has to wait for the task.
  bool note_outgoing(const Task& task);
  void remove(const Task& task);
  bool needs_cover(const Task& original, const Task& extra);
  // Adds a task that is to run. Returns false if the slot has no use for it.
  bool add_wanted(Slot& slot, const Task& task, bool draining);
  void add_to(Slot& slot, const Task& task);

  const Service& service_;
  const Surroundings& around_;
  const WallTime now_;
  ServicePlan& plan_;
  const bool drains_late_;
  std::set<std::pair<SlotKey, NodeId>> left_behind_;
};

}  // namespace shoal::manager
