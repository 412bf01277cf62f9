// BroadcastPace limits how often the leader sends a change to all of its sessions.
//
// When N nodes join, or each starts a task of one service, a broadcast for every change makes N * N
// messages. After a short burst, broadcasts are therefore spaced in proportion to the number of
// sessions, and each carries all changes since the last. That bounds the leader's messages to about
// 500 per second in a cluster of any size. An isolated change never waits.
#pragma once

#include <algorithm>

#include "base/types/time.h"

namespace shoal::manager {

class BroadcastPace {
 public:
  // A cluster with at most this many sessions is never paced.
  static constexpr size_t kFreeSessions = 32;
  // Each further session adds this to the spacing: 0.34 s with 200 nodes, and 1.9 s with 1,000.
  static constexpr Duration kPerSession = std::chrono::milliseconds(2);
  // This covers a new network, a new service on it, and that service's first tasks.
  static constexpr int kBurst = 4;

  // Returns the earliest time for a broadcast that can wait.
  Instant next() const { return next_; }

  void sent(size_t sessions, Instant now) {
    if (sessions <= kFreeSessions) {
      next_ = {};
      return;
    }
    if (now < next_) return;  // Broadcasts that could not wait must not postpone the others.
    const Duration spacing = kPerSession * static_cast<int64_t>(sessions - kFreeSessions);
    next_ = std::max(next_, now - spacing * (kBurst - 1)) + spacing;
  }

 private:
  Instant next_;
};

}  // namespace shoal::manager
