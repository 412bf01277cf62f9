// Detects stalls of a daemon's main strand. A stall is a period in which a posted job or a due
// timer does not finish, because a job is long or blocks, or because the process gets no CPU.
//
// The meter has no timer or thread, so it never wakes an idle daemon. In return, it learns of a
// stall only when the strand runs again.
#pragma once

#include <cstdint>
#include <optional>

#include "base/types/time.h"

namespace shoal {

// A leader that pauses for this long may be deposed.
inline constexpr Duration kStallThreshold = std::chrono::milliseconds(500);
inline constexpr Duration kStallReportInterval = std::chrono::seconds(30);

struct StallTotals {
  uint64_t stalls = 0;
  Duration time{0};
};

class StallMeter {
 public:
  // Notes that a job was due and has finished. Many jobs that are late together are one stall.
  // Returns the job's delay if it should be logged.
  std::optional<Duration> on_finished(Instant due, Instant now);
  const StallTotals& totals() const { return totals_; }

 private:
  StallTotals totals_;
  Instant stall_end_;
  Instant next_report_;
};

// Meters the calling strand from now on. A process has one such strand.
void meter_this_strand();
// A strand calls this after each job.
void note_finished_job(Instant due);
// Returns the totals of the metered strand. Any thread may call it.
StallTotals strand_stalls();

}  // namespace shoal
