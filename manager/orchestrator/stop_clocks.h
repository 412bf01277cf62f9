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

#include "manager/orchestrator/leader_time.h"
#include "manager/store/store.h"

namespace shoal::manager {

class StopClocks {
 public:
  StopClocks(const Store& store, const LeaderTime& time) : store_(store), time_(time) {}

  void applied(const std::vector<Change>& changes, WallTime now);
  void become_leader();
  // The leader calls it every few seconds. The wait for each stop that is still in the leader's own
  // queue pauses since the previous call, unless that wait has ended. `is_queued` may be empty.
  void pause(const std::function<bool(const Task&)>& is_queued, WallTime now);
  static bool has_to_end(const Task* task);
  // Returns when a task that has to end will have been stopping for `wait`.
  // The wait does not pause if the node has reported that it cannot stop tasks.
  WallTime deadline(const Task& task, Duration wait, WallTime now);

 private:
  struct Times {
    WallTime decided;
    std::optional<Duration> sent;  // by time_; it starts again after the node was down
    bool overdue = false;
  };

  const Store& store_;
  const LeaderTime& time_;
  std::unordered_map<TaskId, Times> tasks_;
  std::optional<Duration> paused_at_;  // by time_; in this term
};

}  // namespace shoal::manager
