// Slots: the tasks of a service by what they are a replica of. Private to this folder.
#pragma once

#include <map>
#include <set>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "manager/orchestrator/plan_tasks.h"
#include "model/task_conditions.h"

namespace shoal::manager {

using SlotKey = std::pair<uint32_t, NodeId>;  // a number, or the node of a global service

inline SlotKey key_of(const Service& service, const Task& task) {
  return service.is_global() ? SlotKey(0, task.node_id) : SlotKey(task.slot, NodeId());
}

inline bool is_older(const Task& a, const Task& b) {
  return std::tie(a.created_at, a.version, a.id) < std::tie(b.created_at, b.version, b.id);
}

// Returns true if a slot's task must have ended before its replacement starts.
bool stops_first(const Service& service);

struct Slot {
  const Task* old = nullptr;         // is to run, of another revision
  const Task* fresh = nullptr;       // is to run, of the wanted revision
  const Task* last = nullptr;        // the newest of all, whatever became of it
  const Task* unaccepted = nullptr;  // its node went down before it accepted the task
  bool leaves = false;               // a task that was told to stop has not yet, and will say so
  bool paused = false;               // its node, so that no update can come by it
  std::vector<const Task*> over;     // oldest first
  std::vector<const Task*> tasks;    // all of them, oldest first
  std::set<const Task*> evicted;     // stopped, and on a node that they may no longer use

  bool runs() const {
    const Task* task = fresh != nullptr ? fresh : old;
    return task != nullptr && is_serving(task->status);
  }
  bool is_inhabited() const { return old != nullptr || fresh != nullptr; }
};

using Slots = std::map<SlotKey, Slot>;

inline void look_at(ServicePlan& plan, WallTime time) {
  if (!plan.look_again || time < *plan.look_again) plan.look_again = time;
}

// Replaces tasks of earlier revisions. `slots`: what is to stay of them.
void plan_update(const Service& service, const Slots& slots, WallTime now, ServicePlan& plan);

}  // namespace shoal::manager
