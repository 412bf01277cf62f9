// The orchestrator's waits for a node run on the clock of manager/liveness/term_memory.h, which
// stands still while the cluster has no leader. Followers have that clock too.
#pragma once

#include <functional>

#include "base/types/time.h"

namespace shoal::manager {

struct LeaderTime {
  // Returns the clock's reading. The default suits a cluster that has always had a leader.
  std::function<Duration(WallTime now)> read = [](WallTime now) { return now - WallTime(); };

  // Returns when the clock will have that reading, or has had it, if the leader stays.
  WallTime time_of(Duration reading, WallTime now) const { return now + (reading - read(now)); }
};

}  // namespace shoal::manager
