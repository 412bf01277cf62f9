// StopGate: when a task that is not wanted any more may get its stop signal.
//
// What is said of services together is a round, and rounds are numbered. A task is in no view from
// some round on; when every node says that its names, VIPs and published ports follow that round,
// nobody sends the task new connections. A node that has a session and says nothing is waited for
// as long as kFollowWithin. One that lost its session is waited for until it is back and follows,
// or is down: its daemon may have gone alone, while its kernel leads connections as before.
//
// Pure, as the Dispatcher that it is a part of.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <vector>

#include "base/ports/ports.h"
#include "model/services.h"

namespace shoal::manager {

// A stuck node must not hold up an update; one that is well follows in a small part of this.
inline constexpr Duration kFollowWithin = std::chrono::seconds(3);
// Nor must one whose daemon comes and goes for ever.
inline constexpr Duration kHoldAtMost = std::chrono::seconds(60);

class StopGate {
 public:
  // This manager leads now, or the store was replaced. `awaited`: nodes that serve and have no
  // session yet.
  void begin(std::set<NodeId> awaited, uint64_t applied_index);
  void clear();

  // Numbers grow from one leader to the next, too: what a node says of a round that another told it
  // is true of the same state, or of an older one.
  uint64_t begin_round(uint64_t applied_index);

  // A session began; it follows nothing yet.
  void joined(const NodeId& node, Instant now);
  void left(const NodeId& node);
  // It may come back, and sends connections all the same; until it is given up.
  void await(const NodeId& node) { awaited_.insert(node); }
  void give_up(const NodeId& node) { awaited_.erase(node); }
  // It is told all up to the round that this returns.
  uint64_t tell(const NodeId& node);
  // It follows up to `round`. What it was not told is ignored.
  void follows(const NodeId& node, uint64_t round);

  // Nobody is to send it connections, from the present round on.
  void hold(const TaskId& task, Instant now);
  bool holds(const TaskId& task) const { return held_.contains(task); }
  // It is over.
  void forget(const TaskId& task) { held_.erase(task); }
  // Those that may stop since the last call.
  std::vector<TaskId> take_free(Instant now);
  Instant next_deadline() const;

 private:
  struct Follower {
    uint64_t told = 0;
    uint64_t in_place = 0;
  };
  struct Held {
    TaskId task;
    uint64_t round = 0;
    Instant since;
  };

  // When it is over with waiting for who may not say that it follows.
  Instant patience(const Held& held) const;

  uint64_t round_ = 0;
  std::map<NodeId, Follower> followers_;
  std::set<std::pair<uint64_t, NodeId>> in_place_;  // the same by what they follow
  std::set<NodeId> awaited_;
  Instant returned_;  // when the last one of them was back
  std::set<TaskId> held_;
  std::deque<Held> queue_;  // rounds and times only grow; may name what is forgotten
};

}  // namespace shoal::manager
