// LeaderGaps remembers the times in which nodes could not be served: the cluster had no leader, or
// the nodes were still connecting to a new one. A wait for a node pauses during these times, and a
// wait that has ended stays ended. Followers keep the gaps too. This is a pure core with one owner.
#pragma once

#include <chrono>
#include <deque>
#include <optional>

#include "base/types/time.h"

namespace shoal::manager {

// A gap lasts this long beyond an election, or beyond the last sight of a queued session.
inline constexpr Duration kReconnectTime = std::chrono::seconds(5);
// Older gaps are forgotten. Gaps do not overlap, so these span at least twenty minutes.
inline constexpr size_t kMaxLeaderGaps = 256;

class LeaderGaps {
 public:
  void leader_changed(bool has_leader, WallTime now);
  void sessions_queued(WallTime now) { add(now, now); }
  WallTime end_of_wait(WallTime since, Duration wait, WallTime now) const;

 private:
  struct Gap {
    WallTime from;
    WallTime to;
  };

  void add(WallTime from, WallTime now);

  // It is 0 until this manager has seen its first leader.
  std::optional<WallTime> leaderless_since_ = WallTime();
  std::deque<Gap> gaps_;
};

}  // namespace shoal::manager
