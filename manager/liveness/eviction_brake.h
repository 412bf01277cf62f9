// EvictionBrake keeps the leader from evicting most of the cluster at once. When so many nodes fall
// silent together, the fault is more likely the leader's own, or that of its network.
//
// The brake holds the tasks of those nodes until the limit, which is a cluster setting. Once most
// nodes are back, the leader has shown that it can hear them, so the hold ends soon after the
// latest return. This is a pure core with one owner.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <vector>

#include "base/types/id.h"
#include "base/types/time.h"

namespace shoal::manager {

inline constexpr size_t kMinSilentNodes = 3;
inline constexpr Duration kHoldAfterReturn = std::chrono::seconds(30);

class EvictionBrake {
 public:
  static bool is_needed(size_t silent, size_t nodes) {
    return silent >= kMinSilentNodes && 2 * silent > nodes;
  }

  // The end of the hold is stored with the nodes, so the brake needs the time of day.
  void set_clock(Instant now, WallTime wall) { epoch_ = wall + (Instant() - now); }
  // Returns true if that changes the end of a hold.
  bool set_limit(Duration limit);

  // Nodes that join a hold do not prolong it. A limit of zero turns the brake off.
  void hold(const std::vector<NodeId>& nodes, Instant now);
  // Continues the hold of an earlier leader, who stored `until` as its end. 0 means now.
  // The time without a leader is added. If that is unknown, a hold that has expired begins again.
  void resume(const NodeId& node, WallTime until, std::optional<Duration> outage,
              Duration since_return, Instant now);
  // The leader needs this time to probe the nodes. Only a new limit ends the hold earlier.
  void keep_until(Instant time) { not_before_ = std::max(not_before_, time); }
  void returned(const NodeId& node, Instant when);
  void forget(const NodeId& node) { missing_.erase(node); }
  void clear() { missing_.clear(); }
  // `present` is the number of nodes that the leader hears.
  void count_present(size_t present) { most_are_back_ = present > missing_.size(); }
  // Ends the hold if it is over, and returns the nodes that it held.
  std::set<NodeId> release(Instant now);

  const std::set<NodeId>& missing() const { return missing_; }
  // It is Instant::max() without a hold.
  Instant ends_at() const;
  // Returns the time of day at which the hold reaches its limit.
  WallTime held_until() const { return began_on_wall_ + limit_; }

 private:
  WallTime epoch_;  // the time of day at Instant()
  Duration limit_{};
  std::set<NodeId> missing_;
  Instant began_;
  // This stays the same when the time of day is set, so that the stored conditions do too.
  WallTime began_on_wall_;
  Instant last_return_;
  Instant not_before_;
  bool most_are_back_ = false;
};

}  // namespace shoal::manager
