// StartGate decides when a new endpoint may send its first packet.
//
// A node with inbound rules denies every sender that it does not know. A new or renamed endpoint
// therefore waits until each such node on its network has acknowledged the round with its identity
// (identity_feed.h). A node with a session is awaited for kFollowWithin. A node without one keeps
// enforcing its old rules, so it is awaited until it has returned or is marked down.
//
// Pure, as the Dispatcher that it is a part of.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "manager/dispatcher/identity_feed.h"
#include "manager/dispatcher/stop_gate.h"

namespace shoal::manager {

// A standalone endpoint waits at most this long, because its attach fails after 10 seconds.
inline constexpr Duration kHoldAttachAtMost = std::chrono::seconds(7);

class StartGate {
 public:
  struct Released {
    EndpointId endpoint;
    TaskId task;  // empty: a standalone endpoint
  };

  explicit StartGate(const IdentityFeed& feed) : feed_(feed) {}

  void clear();
  void joined(const NodeId& node, Instant now) { sessions_[node] = {0, now}; }
  void left(const NodeId& node) { sessions_.erase(node); }
  void acknowledged(const NodeId& node, uint64_t round);

  // The endpoint's identity is in the feed's current round. A second call keeps the deadline.
  void hold(const Endpoint& endpoint, Instant now);
  bool holds(const TaskId& task) const { return tasks_.contains(task); }
  std::vector<Released> take_released(const std::function<bool(const NodeId&)>& is_down,
                                      Instant now);
  // As of the last take_released().
  Instant next_deadline() const { return next_deadline_; }

 private:
  struct Session {
    uint64_t round = 0;
    Instant since;
  };
  struct Held {
    NetworkId network;
    TaskId task;
    uint64_t round = 0;
    Instant since;
  };
  // The state of the enforcing nodes of one network that are not down.
  struct Progress {
    uint64_t round = UINT64_MAX;  // All of them have acknowledged it.
    bool absent = false;          // One has no session.
    Instant joined;               // The newest session without any acknowledgement began then.
  };

  Progress progress_of(const NetworkId& network,
                       const std::function<bool(const NodeId&)>& is_down) const;

  const IdentityFeed& feed_;
  std::map<NodeId, Session> sessions_;
  std::map<EndpointId, Held> held_;
  std::map<TaskId, size_t> tasks_;  // with the number of their endpoints in held_
  Instant next_deadline_ = Instant::max();
};

}  // namespace shoal::manager
