// BroadcastPace limits how often the leader sends a change to all of its sessions.
//
// When N nodes join, or each starts a task of one service, a broadcast for every change makes N * N
// messages. After a short burst, broadcasts are therefore spaced in proportion to the number of
// sessions, and each carries all changes since the last. That bounds the leader's messages to about
// 500 per second in a cluster of any size. An isolated change never waits.
//
// A slow leader cannot send that many. The next broadcast therefore also waits until the transport
// has taken most of the last one, and then twice as long again: once for the acknowledgements, and
// once for everything else.
#pragma once

#include <algorithm>
#include <optional>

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
  // Workers that do not read delay the others' broadcasts by at most this time.
  static constexpr Duration kMaxWait = std::chrono::seconds(20);

  // Returns the earliest time for a broadcast that can wait.
  Instant next() const { return std::max(next_, drained_at_); }

  // So many sessions have yet to write a broadcast. Call it after sent(), and when that changes.
  void set_unwritten(size_t unwritten, Instant now) {
    if (!began_) return;
    const bool waits = unwritten > sessions_ / 10;
    drained_at_ = *began_ + (waits ? kMaxWait : std::min(kMaxWait, (now - *began_) * 3));
    if (!waits) began_.reset();
  }

  void sent(size_t sessions, Instant now) {
    if (sessions <= kFreeSessions) {
      *this = {};
      return;
    }
    if (now < next()) return;  // Broadcasts that could not wait must not postpone the others.
    began_ = now;
    sessions_ = sessions;
    const Duration spacing = kPerSession * static_cast<int64_t>(sessions - kFreeSessions);
    next_ = std::max(next_, now - spacing * (kBurst - 1)) + spacing;
  }

 private:
  Instant next_;
  Instant drained_at_;
  std::optional<Instant> began_;  // of the broadcast that is being written
  size_t sessions_ = 0;
};

}  // namespace shoal::manager
