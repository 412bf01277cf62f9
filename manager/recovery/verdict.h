// Decides what former managers do when they meet their successor: a cluster that was forced or
// restored without them. Pure.
//
// They yield, unless they have a quorum and hold a user's change that the successor lacks. Only
// their leader can know both, so it decides for all. A manager decides alone only after it has been
// without a quorum for a while, because its yielding could otherwise break the quorum of the rest.
#pragma once

#include <optional>
#include <string>

#include "base/types/health_warning.h"
#include "base/types/time.h"
#include "model/command.h"

namespace shoal::manager {

// A verdict only ever advances in this order.
enum class Verdict { kUndecided, kHold, kYield };

// Managers that return together start, connect and elect a leader within this time.
inline constexpr Duration kYieldPatience = std::chrono::seconds(10);
// A manager that has something to lose waits longer for the others.
inline constexpr Duration kYieldPatienceWithChanges = std::chrono::seconds(30);

struct Meeting {
  Verdict known = Verdict::kUndecided;  // from the disk, another manager or the operator
  // This manager leads, a quorum has just confirmed that, and it has applied its whole log.
  bool speaks_for_quorum = false;
  bool has_changes = false;  // of users, which the successor lacks
  // Counted from the meeting at the earliest. Absent while a quorum exists or may still form.
  std::optional<Duration> without_quorum;
};

Verdict decide(const Meeting& meeting);

// Returns whether managers that have met their successor may still propose `operation`. They go on
// recording what nodes report, but neither accept users' changes nor start or stop tasks.
bool is_status_report(const Operation& operation);

// `holder` names a former manager, `successor` the new cluster's, and `changes` what that lacks.
HealthWarning split_warning(const std::string& holder, const std::string& successor,
                            const std::string& changes);
// `rival` is the address of the side that the operator did not choose.
HealthWarning refused_choice_warning(const std::string& rival);

}  // namespace shoal::manager
