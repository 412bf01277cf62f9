// Absences is the orchestrator's memory of the nodes that are down or have just returned. A new
// leader starts again from the store. This is a pure core with one owner.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <set>

#include "model/objects.h"

namespace shoal::manager {

// Tasks of a node that has been down for this long are orphaned, which frees their addresses. The
// time is the same as in Swarm, and starts again under a new leader.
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
  void note(const Node& node, WallTime now);
  void forget(const NodeId& node);

  bool empty() const { return nodes_.empty(); }
  // Forgets the returns that no longer matter.
  void expire(WallTime now);
  // These two return nothing unless the node is down. The time counts from the first call.
  std::optional<WallTime> down_since(const NodeId& node, WallTime now);
  std::optional<WallTime> orphaned_at(const NodeId& node, WallTime now);
  // These three are Surroundings::held, reports_by and doubted.
  const std::set<NodeId>& held() const { return held_; }
  WallTime reports_by(const NodeId& node) const;
  std::map<NodeId, WallTime> doubted(WallTime now) const;
  // Returns when a held node last came back.
  WallTime last_return() const { return last_return_; }

 private:
  struct Absence {
    std::optional<WallTime> since;
    std::optional<WallTime> returned_at;
    bool lost = false;
    WallTime withdraws_by;
  };

  std::map<NodeId, Absence> nodes_;
  // These three are parts of nodes_, which may be most of the cluster.
  std::set<NodeId> held_;
  std::set<NodeId> doubted_;
  std::set<NodeId> returned_;
  WallTime last_return_;
};

}  // namespace shoal::manager
