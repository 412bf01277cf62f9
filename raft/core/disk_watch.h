// DiskWatch decides whether a member's disk is so much slower than the others' that the member
// should not lead. It watches the saves of the log and the writes of the state machine's tables.
//
// A timeout alone would depose every leader in turn when all disks are slow. Both decisions
// therefore leave a factor of kDiskMargin between "stalled" and "doing better".
#pragma once

#include <deque>
#include <optional>

#include "base/types/time.h"
#include "raft/types.h"

namespace shoal::raft {

// Disks of one kind differ by less than this, even if one of them waits for an earlier write.
inline constexpr int kDiskMargin = 4;
// The margin ends here, so that a leader also goes if it alone stays hung after a common stall.
inline constexpr Duration kMaxDiskMargin = std::chrono::seconds(30);
// A slow write of the tables counts against a member for this long.
inline constexpr Duration kSlowTablesMemory = std::chrono::seconds(60);

class DiskWatch {
 public:
  explicit DiskWatch(Duration stall_timeout) : stall_timeout_(stall_timeout) {}

  // Saves finish in the order in which they were started.
  void on_save_started(Index last_index, Instant now);
  // Returns how long the save took.
  Duration on_save_finished(Instant now);
  // Reports the leader's commit index. A quorum of the others has stored the saves that it covers.
  void on_commit(Index commit, Instant now);
  // Returns how long the oldest unfinished save has waited, or 0.
  Duration log_wait(Instant now) const;
  // Whether a save is overdue that the others have completed much faster.
  bool log_is_outrun(Instant now) const;

  // Reports how long the current write of the tables has taken so far, or 0.
  void on_tables_wait(Duration wait, Instant now);
  bool tables_are_stalled() const { return tables_wait_ >= stall_timeout_; }
  // If this is true, the member is no better than a leader whose tables are stalled.
  bool tables_were_slow(Instant now) const { return now < tables_slow_until_; }

 private:
  struct Save {
    Index last_index = 0;
    Instant started;
    std::optional<Instant> committed;
  };

  const Duration stall_timeout_;
  std::deque<Save> saves_;
  Duration tables_wait_{0};
  Instant tables_slow_until_;
};

}  // namespace shoal::raft
