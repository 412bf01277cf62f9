// TaskScan visits the tasks of a store in slices, between which the store may change.
//
// It returns each task that stays unchanged during the scan at least once, including the tasks that
// removed services have left on nodes. The owner learns of the others from the applied changes.
// This is a pure core with one owner.
#pragma once

#include <set>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

class TaskScan {
 public:
  TaskScan() = default;  // It is done.
  explicit TaskScan(const Store& store);

  bool done() const { return tasks_.empty() && services_.empty() && nodes_.empty(); }
  // Returns at most `limit` tasks. It may return none although it is not done.
  std::vector<const Task*> next(const Store& store, size_t limit);

 private:
  // These three are still to be visited, in this order.
  std::vector<TaskId> tasks_;
  std::vector<ServiceId> services_;
  std::vector<NodeId> nodes_;
  std::set<ServiceId> known_;
};

}  // namespace shoal::manager
