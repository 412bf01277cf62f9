// StopClocks remembers since when each task has been stopping. The store has no such time.
//
// Followers keep the clocks too, so that an election does not start them again. A manager that has
// missed a stop counts from when it takes office, which errs towards waiting. This is a pure core
// with one owner.
#pragma once

#include <functional>
#include <optional>
#include <unordered_map>
#include <vector>

#include "manager/orchestrator/leader_gaps.h"
#include "manager/store/store.h"

namespace shoal::manager {

class StopClocks {
 public:
  StopClocks(const Store& store, const LeaderGaps& gaps) : store_(store), gaps_(gaps) {}

  void applied(const std::vector<Change>& changes, WallTime now);
  void become_leader();
  // A leader that is behind calls it every few seconds. The wait for each stop that is still in its
  // own queue pauses since the previous call, unless that wait has ended.
  void pause(const std::function<bool(const Task&)>& is_queued, WallTime now);
  static bool has_to_end(const Task* task);
  // Returns when a task that has to end will have been stopping for `wait`.
  // Gaps do not count unless its node has reported that it cannot stop tasks.
  WallTime deadline(const Task& task, Duration wait, WallTime now);

 private:
  struct Times {
    WallTime decided;
    std::optional<WallTime> sent;  // It starts again after the node was down.
    Duration paused{};
    bool overdue = false;
  };

  const Store& store_;
  const LeaderGaps& gaps_;
  std::unordered_map<TaskId, Times> tasks_;
  WallTime paused_at_;
};

}  // namespace shoal::manager
