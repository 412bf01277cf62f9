// Stranding decides when a node that gossips, but reaches no manager, has waited long enough.
//
// Such a node is stranded after the eviction hold, and no sooner than kMinStrandingTime. The fault
// must be the node's own, so most other nodes must have had sessions for kHoldAfterReturn. The
// deadline is stored in the node's conditions, and survives an election. This is a pure core.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>

#include "model/objects.h"

namespace shoal::manager {

inline constexpr Duration kMinStrandingTime = std::chrono::minutes(5);

class Stranding {
 public:
  void set_clock(Instant now, WallTime wall) { epoch_ = wall + (Instant() - now); }
  void set_hold(Duration hold) { wait_ = std::max(hold, kMinStrandingTime); }
  // `nodes` counts all nodes that the leader has not given up. No node has gone down or returned
  // for `unchanged`, which may span several terms.
  void count_sessions(size_t sessions, size_t nodes, Duration unchanged, Instant now);

  // Returns the conditions of a node without a session. Its wait begins with the first call.
  NodeConditions conditions_of(const NodeId& node, Instant now);
  // Continues the wait that an earlier leader has stored, if there is one, and adds `outage`.
  void resume(const Node& node, Duration outage, Instant now);
  void forget(const NodeId& node) { waiting_.erase(node); }
  void clear();

 private:
  struct Wait {
    Instant since;
    // This stays the same when the time of day is set, so that the stored condition does too.
    WallTime since_on_wall;
    bool stranded = false;
  };

  WallTime wall_at(Instant now) const { return epoch_ + (now - Instant()); }

  WallTime epoch_;  // the time of day at Instant()
  Duration wait_ = kMinStrandingTime;
  std::optional<Instant> majority_since_;
  std::map<NodeId, Wait> waiting_;
};

}  // namespace shoal::manager
