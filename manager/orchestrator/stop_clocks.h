// StopClocks remembers since when each task has been stopping. The store has no such time.
//
// Followers keep the clocks too, so that elections do not prolong the wait for a node that cannot
// stop its tasks. A manager that has missed a stop counts from when it takes office, which errs
// towards waiting. This is a pure core with one owner.
#pragma once

#include <optional>
#include <unordered_map>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

class StopClocks {
 public:
  explicit StopClocks(const Store& store) : store_(store) {}

  void applied(const std::vector<Change>& changes, WallTime now);
  // A node that works gets its full time again, because it may not have heard of the stop yet.
  void become_leader();
  // Returns nothing unless the task is stopping. An unknown time counts from this call.
  std::optional<WallTime> since(const Task& task, WallTime now);

 private:
  struct Times {
    WallTime decided;
    std::optional<WallTime> sent;  // by this leader, since the node was last down
  };

  const Store& store_;
  std::unordered_map<TaskId, Times> tasks_;
};

}  // namespace shoal::manager
