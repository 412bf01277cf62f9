// PauseDetector notices that the daemon did not run for so long that the managers may have moved
// its tasks. Its assignments are then in doubt, including those that still wait in a socket, until
// a session that began after the pause has delivered all of them. It is a pure core.
//
// The monotonic clock stands still while a host is suspended, so the wall clock counts too.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/types/time.h"

namespace shoal::worker {

class PauseDetector {
 public:
  // A silent node is down after two to three heartbeat periods. A pause is one and a half, within
  // these bounds.
  static constexpr Duration kMinPause = std::chrono::seconds(1);
  static constexpr Duration kMaxPause = std::chrono::milliseconds(7500);

  PauseDetector(Instant now, WallTime wall) : ran_at_(now), ran_at_wall_(wall) {}

  // The daemon runs. Call it at each deadline, and before any other method.
  void tick(Instant now, WallTime wall) {
    if (std::max(now - ran_at_, wall - ran_at_wall_) > pause_) {
      ++pauses_;
      resumed_at_ = now;
      in_doubt_ = true;
    }
    ran_at_ = now;
    ran_at_wall_ = wall;
  }
  Instant next_deadline() const { return ran_at_ + pause_ / 3; }

  // Complete assignments have arrived on a stream that was opened at `opened`.
  void assigned(Instant opened, Duration heartbeat_period) {
    pause_ = std::clamp(heartbeat_period * 3 / 2, kMinPause, kMaxPause);
    if (opened >= resumed_at_) in_doubt_ = false;
  }

  bool in_doubt() const { return in_doubt_; }
  uint64_t pauses() const { return pauses_; }

 private:
  Duration pause_ = kMaxPause;
  Instant ran_at_;
  WallTime ran_at_wall_;
  Instant resumed_at_;
  uint64_t pauses_ = 0;
  bool in_doubt_ = false;
};

}  // namespace shoal::worker
