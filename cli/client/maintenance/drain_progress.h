// DrainProgress decides when `node drain --wait` is over, and what it tells the user. No I/O.
//
// A drain is over when each task of the node has ended and its successor serves. It is also over
// when the remaining tasks cannot get that far, because a successor has no place or keeps failing.
// That is an error, unless the user allows an outage.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/types/time.h"
#include "cli/client/maintenance/task_handover.h"

namespace shoal::cli {

// How long nothing must move before the drain counts as stuck. The scheduler tries again each
// second.
inline constexpr Duration kDrainSettleTime = std::chrono::seconds(3);
// The same if a successor has failed. It allows several attempts at the default restart delay.
inline constexpr Duration kDrainFailureTime = std::chrono::seconds(30);
// How long a successor must run if an earlier one has failed, because a program that keeps crashing
// also runs for a moment each time. It is the default monitor period of an update.
inline constexpr Duration kDrainRecoveryTime = std::chrono::seconds(5);

class DrainProgress {
 public:
  // `slots` holds all tasks of the services that have a task on the node, and of services().
  HandoverReport look(const common::Node& node, const SlotTasks& slots, Instant now);
  // Sets how long the successors must run without a failure. The default is zero.
  void set_monitor(Duration monitor) { monitor_ = monitor; }
  // The tasks of these services, by ID, may end without a successor.
  void set_unreplaced(std::set<std::string> services) { unreplaced_ = std::move(services); }
  // A service that lacks a task then causes only a warning.
  void allow_outage() { allows_outage_ = true; }
  // Returns the IDs of the services whose tasks are leaving the node.
  std::set<std::string> services() const;

 private:
  struct Leaving {
    SlotId slot;
    std::string service;
    int64_t created_at = 0;
  };

  void note_leaving(const std::string& node_id, const SlotTasks& slots);
  // Returns true if nothing moves any more, or if the rest has been stuck for long enough.
  bool has_settled(size_t moving, size_t failing, size_t done, Instant now);
  bool has_recovered(const Successors& successors, Instant now);

  std::map<std::pair<std::string, std::string>, Leaving> leaving_;  // by "web.1" and task ID
  std::map<std::string, Instant> serving_since_;                    // by task ID
  std::optional<Instant> stuck_since_;
  std::optional<Instant> settled_since_;
  Duration monitor_{};
  std::set<std::string> unreplaced_;
  bool allows_outage_ = false;
};

// Returns true for a service that is stopped, is a job, or never restarts a task.
bool may_stay_unreplaced(const services::Service& service);
// Adds the flag that accepts an outage to the error.
Error outage_error(const Error& cause);

// Returns a sentence if the managers have no quorum without this node, or else "".
std::string quorum_warning(const common::Node& node, const control::ListNodesResponse& all);

}  // namespace shoal::cli
