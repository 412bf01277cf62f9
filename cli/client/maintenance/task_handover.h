// Reads from a list of tasks how far the replacement of one task is. The progress of a drain and
// of a rebalance both consist of such handovers. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// A service's ID and a slot number. All tasks of a global service have the slot 0.
using SlotId = std::pair<std::string, uint32_t>;
// The tasks of each slot, oldest first.
using SlotTasks = std::map<SlotId, std::vector<control::ListedTask>>;

SlotTasks group_by_slot(std::vector<control::ListedTask> tasks);

bool has_ended(const services::Task& task);
// Returns true if the task has not ended, and was not told to stop.
bool should_run(const services::Task& task);

// The tasks that were created to replace one task.
struct Successors {
  const control::ListedTask* newest = nullptr;
  const control::ListedTask* failed = nullptr;  // the newest one that failed or was rejected

  bool serve() const;
  bool are_pending() const;
  // Returns "starting on h2", or "pending: REASON".
  std::string state_text() const;
  // Returns "failed on h2: REASON".
  std::string failure_text() const;
};

// Considers the tasks of `slot` that were created after `since`.
Successors find_successors(const std::vector<control::ListedTask>& slot, int64_t since);

// One frame of a progress display.
struct HandoverReport {
  std::vector<std::string> lines;
  bool done = false;
  // These two are set only when it is done.
  std::vector<std::string> warnings;
  std::optional<Error> error;
};

// Returns the line that counts down the monitor period.
std::string verification_line(Duration left);

// Appends the lines of the handovers. If there are many, it omits finished ones first.
struct HandoverLine {
  std::string text;
  bool finished = false;
};
void add_handover_lines(const std::vector<HandoverLine>& handovers,
                        std::vector<std::string>& lines);

}  // namespace shoal::cli
