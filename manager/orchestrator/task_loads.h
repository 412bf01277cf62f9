// TaskLoads keeps the scheduler's counts in step with the tasks that are placed and have not ended.
//
// A ready task does not start until the older task of its slot has ended, so on the same node the
// two count as one. The successor thereby keeps the old task's ports, place and reservation.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "manager/scheduler/scheduler.h"
#include "manager/store/store.h"

namespace shoal::manager {

// Returns true if such a task can keep the tasks of other services from its node.
bool needs_room(const Resources& reserved, const std::vector<ServicePort>& ports);

class TaskLoads {
 public:
  struct Load {
    TaskId id;
    NodeId node;
    uint32_t slot = 0;
    // The service as it was when the task was added, since the same ports must be taken away.
    std::shared_ptr<const Service> service;
    Resources reserved;  // with the generic resources that the task was given
    TaskState desired = TaskState::kRunning;
    bool hidden = false;     // during without()
    bool succeeded = false;  // See set_succeeded().
  };

  explicit TaskLoads(Scheduler& scheduler) : scheduler_(scheduler) {}

  // Forgets all tasks, and leaves the scheduler as it is.
  void clear();
  // Returns the node on which the task counts, or null.
  const NodeId* node_of(const TaskId& id) const;
  // Returns true if the task counts, and its desired state is running.
  bool is_to_run(const TaskId& id) const;
  // Returns true if the task counts, and needs_room() holds for it.
  bool takes_room(const TaskId& id) const;
  size_t count_on(const NodeId& node) const;
  void add(Load load);
  // These three ignore a task that does not count.
  void remove(const TaskId& id);
  void set_desired(const TaskId& id, TaskState desired);
  // A task that only waits until its successor is prepared no longer counts for the spread. A plan
  // that places further successors need not see its slot.
  void set_succeeded(const TaskId& id, bool succeeded);
  // Follows what the store says of the task. `service` is null if the task's service was removed.
  void recount(const Store& store, const TaskId& id, const std::shared_ptr<const Service>& service);

  // Returns what `ask` returns while `tasks` do not count.
  template <typename Ask>
  auto without(std::span<const TaskId> tasks, const Ask& ask) {
    hide(tasks, true);
    auto answer = ask();
    hide(tasks, false);
    return answer;
  }

 private:
  using Key = std::tuple<NodeId, ServiceId, uint32_t>;  // a slot on one node
  using Group = std::vector<Load>;

  void hide(std::span<const TaskId> tasks, bool hidden);
  template <typename Edit>
  void edit(const TaskId& id, const Edit& change);
  // Adds the group to the scheduler's counts, or takes it away.
  void count(const Group& group, bool add);

  Scheduler& scheduler_;
  std::unordered_map<TaskId, Key> keys_;
  std::map<Key, Group> groups_;
  std::map<NodeId, size_t> counts_;
};

}  // namespace shoal::manager
