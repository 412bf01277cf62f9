// Decides what former managers do when they meet their successor: a cluster that was forced or
// restored without them. Pure.
//
// They yield, unless they have a quorum and hold a user's change that the successor lacks. Only
// their leader can know both, so it decides for all. A manager decides alone only after it has been
// without a quorum for a while, because its yielding could otherwise break the quorum of the rest.
//
// A restore may be only a trial. Former managers that are still in use therefore go on beside a
// restored cluster, which then pauses (docs/adr/0042).
#pragma once

#include <optional>
#include <string>

#include "base/types/health_warning.h"
#include "base/types/time.h"
#include "model/command.h"

namespace shoal::manager {

// A verdict only ever advances in this order.
enum class Verdict { kUndecided, kGoOn, kHold, kYield };

// Managers that return together start, connect and elect a leader within this time.
inline constexpr Duration kYieldPatience = std::chrono::seconds(10);
// A manager that has something to lose waits longer for the others.
inline constexpr Duration kYieldPatienceWithChanges = std::chrono::seconds(30);
// A worker that has no other cluster registers with a new leader within this time.
inline constexpr Duration kWorkerReturn = std::chrono::seconds(10);

// What the former managers' leader knows of their use since a restore.
struct UseSinceRestore {
  enum class Workers {
    kNone,      // The cluster has none.
    kGone,      // None has a session.
    kExpected,  // The same, but kWorkerReturn has not passed.
    kSilent,    // One has a session, which may be left over from before a partition.
    kPresent,   // One has answered since the meeting.
  };
  Workers workers = Workers::kGone;
  bool has_write = false;    // of a user
  bool ran_through = false;  // This manager has run since before the restore.
};

struct Meeting {
  Verdict known = Verdict::kUndecided;  // from the disk, another manager or the operator
  // This manager leads, a quorum has just confirmed that, and it has applied its whole log.
  bool speaks_for_quorum = false;
  bool has_changes = false;  // of users, which the successor lacks
  // Counted from the meeting at the earliest. Absent while a quorum exists or may still form.
  std::optional<Duration> without_quorum;
  std::optional<UseSinceRestore> use{};  // absent on a follower, and if the successor was forced
};

Verdict decide(const Meeting& meeting);

// Returns whether managers that have met their successor may still propose `operation`. They go on
// recording what nodes report, but neither accept users' changes nor start or stop tasks.
bool is_status_report(const Operation& operation);
// Returns whether `operation` is a user's change that last_user_change() (baseline.h) cannot see.
bool is_undated_change(const Operation& operation);

// `holder` names a former manager, `successor` the new cluster's, and `changes` what that lacks.
HealthWarning split_warning(const std::string& holder, const std::string& successor,
                            const std::string& changes);
// The former managers go on, and the cluster that was restored at `restored` is paused.
HealthWarning trial_warning(const std::string& holder, const std::string& restored);
// `rival` is the address of the side that the operator did not choose.
HealthWarning refused_choice_warning(const std::string& rival);
HealthWarning untold_choice_warning(const std::string& rival);
// Adds the remedy for a split whose other side no longer exists.
HealthWarning or_forgotten(HealthWarning warning);

}  // namespace shoal::manager
