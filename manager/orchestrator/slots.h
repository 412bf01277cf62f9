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

inline SlotKey key_of(const Service& service, const Task& task) {
  return service.is_global() ? SlotKey(0, task.node_id) : SlotKey(task.slot, NodeId());
}

inline bool is_older(const Task& a, const Task& b) {
  return std::tie(a.created_at, a.version, a.id) < std::tie(b.created_at, b.version, b.id);
}

// Returns true if a slot's task must have ended before its replacement starts.
bool stops_first(const Service& service);

inline bool is_pending(const Task& task) { return task.status.state == TaskState::kPending; }

struct Slot {
  SlotKey key;
  size_t weight = 1;  // the slots that it stands for (Parked::weights)
  // Is to run until it is replaced: it is of another revision, or has to move to another node.
  const Task* old = nullptr;
  const Task* fresh = nullptr;       // is to run, of the wanted revision
  const Task* ready = nullptr;       // is prepared as the next one; the other fields omit it
  const Task* last = nullptr;        // the newest of all, whatever became of it
  const Task* unaccepted = nullptr;  // its node went down before it accepted the task
  const Task* held = nullptr;        // is on a held node, while current() is its extra task
  const Task* unstopped = nullptr;   // is the cause of `leaves`, and its node cannot stop it
  bool ready_is_stuck = false;       // The node of `ready` cannot start it, but another one may.
  bool lost = false;                 // The newest task that has a node is on a down node.
  bool leaves = false;               // a task that was told to stop has not yet, and will say so
  bool paused = false;               // its node, so that no update can come by it
  bool prepares = false;             // A successor that must wait is created as ready.
  bool draining = false;             // the node of `old`
  std::vector<const Task*> over;     // oldest first
  std::vector<const Task*> tasks;    // all of them, oldest first
  std::set<const Task*> evicted;     // stopped, and on a node that they may no longer use

  const Task* current() const { return fresh != nullptr ? fresh : old; }
  bool runs() const { return is_inhabited() && is_serving(current()->status); }
  bool is_inhabited() const { return current() != nullptr; }
  // Returns true if `fresh` serves, and no task is coming or going.
  bool serves_alone() const {
    return runs() && old == nullptr && ready == nullptr && held == nullptr && !leaves;
  }
};

using Slots = std::map<SlotKey, Slot>;

inline constexpr int kWorthOfUnstarted = 1;
inline constexpr int kWorthOfSoleSlot = 5;  // above all results of worth_of()

// Ranks the loss if the slot's tasks stop. Slots with a lower number are given up first.
inline int worth_of(const Surroundings& around, const Slot& slot) {
  if (!slot.is_inhabited()) return 0;
  if (around.is_known_to_serve(slot.current()) && !slot.draining) return 4;
  for (const Task* task : {slot.fresh, slot.old, slot.held}) {
    if (around.is_known_to_serve(task)) return 3;
  }
  return slot.runs() || slot.held != nullptr ? 2 : kWorthOfUnstarted;
}

// Returns true if the task's successor may start on another node although the task has not ended.
inline bool can_be_left_behind(const Service& service, const Surroundings& around,
                               const Task& task) {
  return !service.is_global() && !service.schedule && !around.lasting_storage(task);
}

inline void look_at(ServicePlan& plan, WallTime time) {
  if (!plan.look_again || time < *plan.look_again) plan.look_again = time;
}

// Returns true if `time` is in the future, and then has the plan made again at that time.
inline bool is_ahead(ServicePlan& plan, WallTime time, WallTime now) {
  if (time > now) look_at(plan, time);
  return time > now;
}

inline bool is_under_way(const UpdateStatus& update) {
  return update.state == UpdateState::kUpdating || update.state == UpdateState::kRollingBack;
}

// Returns true if the task ended by itself before it had run for the monitoring period.
inline bool ended_early(const Task& task, const UpdateConfig& how) {
  const TaskStatus& status = task.status;
  return task.is_over() && is_wanted(task) && !is_given_up(status) &&
         (status.running_at == WallTime() || status.at - status.running_at < how.monitor);
}

inline bool exceeds_failure_ratio(const UpdateConfig& how, size_t failures, size_t slots) {
  return how.on_failure != FailureAction::kContinue &&
         static_cast<double>(failures) > how.most_failures * static_cast<double>(slots);
}

}  // namespace shoal::manager
