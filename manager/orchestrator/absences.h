// Absences is the orchestrator's memory of the nodes that are down or have just returned.
// Followers also know since when each node is down, and a new leader reads the rest from the store.
// This is a pure core with one owner.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "manager/orchestrator/leader_time.h"
#include "model/command.h"

namespace shoal::manager {

// Tasks of a node that has been down for this long are orphaned, which frees their addresses. The
// time is the same as in Swarm.
inline constexpr Duration kOrphanedAfter = std::chrono::hours(24);
// A node that returns has this long to report that tasks have ended, before they are kept.
inline constexpr Duration kReturnReportTime = std::chrono::seconds(1);
// A lost node that is heard again without a session has this long to withdraw tasks by gossip.
inline constexpr Duration kWithdrawalTime = std::chrono::seconds(3);
// Extra tasks stay this long after a held node's return. Its tasks may turn out to have ended, and
// the other nodes must hear it again before they send it requests.
inline constexpr Duration kExtraTaskOverlap = std::chrono::seconds(5);

class Absences {
 public:
  explicit Absences(const LeaderTime& time) : time_(time) {}

  // Every manager calls these two. A snapshot may hide that a node had returned in between.
  void applied(const std::vector<Change>& changes, WallTime now);
  void store_replaced() { down_since_.clear(); }
  void step_down();

  void note(const Node& node, WallTime now);
  void forget(const NodeId& node);

  bool empty() const { return nodes_.empty(); }
  // Forgets the returns that no longer matter.
  void expire(WallTime now);
  // These two return nothing unless the node is down. An unknown time counts from the first call.
  std::optional<WallTime> end_of_wait(const NodeId& node, Duration wait, WallTime now);
  std::optional<WallTime> orphaned_at(const NodeId& node, WallTime now);
  const std::set<NodeId>& held() const { return held_; }
  // See Surroundings for these two.
  WallTime reports_by(const NodeId& node) const;
  std::optional<WallTime> doubted_until(const NodeId& node, WallTime now) const;
  // Returns when a held node last came back.
  WallTime last_return() const { return last_return_; }

 private:
  struct Absence {
    std::optional<WallTime> returned_at;
    bool lost = false;
    WallTime withdraws_by;
  };

  const LeaderTime& time_;
  std::map<NodeId, Duration> down_since_;  // by time_
  std::map<NodeId, Absence> nodes_;
  // These three are parts of nodes_, which may be most of the cluster.
  std::set<NodeId> held_;
  std::set<NodeId> doubted_;
  std::set<NodeId> returned_;
  WallTime last_return_;
};

}  // namespace shoal::manager
