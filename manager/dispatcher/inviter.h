// Inviter tells the nodes without a session, by gossip, where the managers are. Such a node may
// still wait on a deposed leader's stream, or know only managers that it cannot reach. A busy
// leader says so, also to the nodes that have a session. Pure.
#pragma once

#include "manager/dispatcher/dispatcher.h"
#include "manager/dispatcher/life_signs.h"

namespace shoal::manager {

class Inviter {
 public:
  static constexpr Duration kInterval = std::chrono::seconds(4);
  // The detours cost a TCP connection for each node, so they are used only while few are missing.
  static constexpr size_t kMaxOnEveryRoute = 8;

  // `gossip` may be null.
  Inviter(const Store& store, const Dispatcher& dispatcher, NodeId self, LifeSigns* gossip)
      : store_(store), dispatcher_(dispatcher), self_(self), gossip_(gossip) {}

  // The leader calls it every few seconds.
  void tick(Instant now);

 private:
  const Store& store_;
  const Dispatcher& dispatcher_;
  const NodeId self_;
  LifeSigns* const gossip_;
  Instant next_;
};

}  // namespace shoal::manager
