// GossipKeyRotation replaces the gossip keys periodically, and all of them after a node's removal
// (control/gossip_keys.h).
//
// Thread rule: strand.
#pragma once

#include <memory>
#include <vector>

#include "base/runtime/health.h"
#include "base/types/lifetime.h"
#include "manager/api/replica.h"
#include "manager/control/gossip_keys.h"
#include "manager/dispatcher/dispatcher.h"
#include "manager/dispatcher/life_signs.h"

namespace shoal::manager {

// One key is replaced whenever the cluster's age passes a multiple of this.
inline constexpr Duration kGossipKeyLife = std::chrono::hours(12);

class GossipKeyRotation {
 public:
  // `life_signs` may be null.
  GossipKeyRotation(Clock& clock, Replica& replica, const Dispatcher& dispatcher,
                    LifeSigns* life_signs)
      : clock_(clock), replica_(replica), dispatcher_(dispatcher), life_signs_(life_signs) {}

  // Call this on every manager whenever the store has changed.
  void store_changed();
  // Call this every few seconds on the leader.
  void tick();
  void leader_changed() { stop_waiting(); }

 private:
  int64_t slot() const;
  void stop_waiting();
  std::vector<NodeId> running_nodes_without_keys();
  void rotate();

  Clock& clock_;
  Replica& replica_;
  const Dispatcher& dispatcher_;
  LifeSigns* const life_signs_;
  control::GossipKeyPacer pacer_;
  // The newest key, and the period in which this manager first saw it. Followers note it too, so a
  // period that begins while there is no leader is not missed.
  uint64_t newest_key_ = 0;
  int64_t seen_slot_ = 0;
  bool proposing_ = false;
  health::Source health_;
  Lifetime lifetime_;
};

}  // namespace shoal::manager
