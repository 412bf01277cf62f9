// Decides whether a workload that runs now is merely between two exits. Tasks and standalone
// containers share this rule. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "base/types/time.h"

namespace shoal {

// A run this long was a success, whatever ended it.
inline constexpr Duration kStableRun = std::chrono::hours(1);
// Even after very brief runs, a workload must last this long to end a loop.
inline constexpr Duration kMinProvingRun = std::chrono::seconds(10);

// `runs` are the lengths of the consecutive runs that ended by themselves, the newest first. Two of
// them make a loop, which lasts until the current run is twice as long as the longest.
inline bool is_restart_loop(std::span<const Duration> runs, Duration uptime) {
  if (runs.size() < 2 || runs.front() >= kStableRun) return false;
  Duration longest{};
  for (const Duration run : runs) {
    if (run >= kStableRun) break;
    longest = std::max(longest, run);
  }
  return uptime < std::max(kMinProvingRun, 2 * longest);
}

// Judges by the mean, where the single runs are no longer known. The restarts took `period`.
inline bool is_restart_loop(uint32_t restarts, Duration period, Duration uptime) {
  constexpr uint32_t kMinRestarts = 3;
  if (restarts < kMinRestarts) return false;
  const Duration mean = period / restarts;
  return mean < kStableRun && uptime < std::max(kMinProvingRun, 2 * mean);
}

}  // namespace shoal
