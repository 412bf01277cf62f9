// TermMemory is what a manager knows about the nodes beyond one leader's term. Followers keep it
// too, so that a new leader need not start every wait again.
//
// Its clock runs only while the cluster has a leader and this manager runs. All waits that pause
// without a leader use that clock. Its knowledge only shortens waits: a verdict still needs the
// leader's own probes. This is a pure core with one owner.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

// A node is down after this many heartbeat periods without a sign of life.
inline constexpr int kMissedHeartbeats = 3;
// After a change of leader, the deadline is longer by this factor.
inline constexpr int kNewLeaderFactor = 2;

class TermMemory {
 public:
  explicit TermMemory(const Store& store) : store_(store) {}

  Duration period() const;
  Duration new_leader_grace() const { return period() * kMissedHeartbeats * kNewLeaderFactor; }

  void leader_changed(bool has_leader, Instant now);
  // Call it at least once a period. Gossip has marked the nodes in `failed` as failed or left.
  void observe(const std::vector<NodeId>& failed, Instant now);
  // It is Instant::max() without a leader.
  Instant next_observation() const;

  // These three record what this manager sees as the leader.
  void add_wait(const NodeId& node, Duration time) { waits_[node] += time; }
  void end_wait(const NodeId& node) { waits_.erase(node); }
  void session_opened(const NodeId& node, bool was_down);

  // Reads the clock.
  Duration time_with_leader(Instant now) const;
  // Returns how long this manager has waited for the node in its recent terms.
  Duration waited_for(const NodeId& node) const;
  // Returns nothing unless gossip's verdict on the node deserves trust.
  std::optional<Duration> failed_for(const NodeId& node) const;
  // Returns for how long no node has gone down or returned.
  Duration unchanged_for() const { return clock_ - changed_at_; }
  // Returns the time without a leader before this term, or zero if it was shorter than a period.
  Duration outage() const { return outage_; }
  // Returns true if this manager has just started, and so cannot know the length of the outage.
  bool has_just_started() const { return clock_ < period(); }

 private:
  struct Failure {
    Duration since{};
    bool refuted = false;  // The node lives, and only its gossip is blocked.
  };

  void advance(Instant now);

  const Store& store_;
  bool has_leader_ = false;
  std::optional<Instant> leaderless_since_;
  Duration outage_{};
  Instant advanced_at_;
  // The next three, and Failure::since, are times with a leader since this manager started.
  Duration clock_{};
  Duration term_began_{};
  Duration changed_at_{};
  std::pair<size_t, size_t> down_and_held_;
  std::map<NodeId, Failure> failures_;
  std::map<NodeId, Duration> waits_;
};

}  // namespace shoal::manager
