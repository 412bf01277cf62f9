// Decides when the gossip keys are rotated.
//
// RotateGossipKey drops the oldest key of the ring, makes the next one primary and adds a new one.
// Nodes that are one rotation apart understand each other, and three rotations replace every key.
// So after a removal the leader rotates until the ring holds only keys that were generated after
// the removal, and before each rotation it waits until the nodes have the current ring.
//
// A key's id records the last removal before its generation. The store therefore says by itself
// whether rotations are outstanding, also to a new leader and after a restart, and managers of any
// version apply them. The id's bits are: 0-15 a sequence number, which packets carry; 16-39 a hash
// of the removed node's id and the root CA; the rest a counter that keeps ids growing.
#pragma once

#include <optional>

#include "model/objects.h"

namespace shoal::manager::control {

uint64_t next_gossip_key_id(const Cluster& cluster);
// Whether the ring has a key that the most recently removed node may know.
bool has_exposed_gossip_key(const Cluster& cluster);

// Paces the rotations that are due.
class GossipKeyPacer {
 public:
  // Packets that were encrypted with the previous primary key arrive within this time.
  static constexpr Duration kSettleTime = std::chrono::seconds(1);
  static constexpr Duration kWarnAfter = std::chrono::seconds(30);
  // A running node that cannot reach the managers drops out of gossip if it misses two rotations.
  // It must not keep a removed node's keys valid for ever, though.
  static constexpr Duration kMaxWait = std::chrono::minutes(10);

  // `all_current`: every running node has confirmed the current ring.
  bool may_rotate(bool all_current, Instant now);
  bool is_delayed(Instant now) const {
    return waiting_since_ && now - *waiting_since_ >= kWarnAfter;
  }

 private:
  std::optional<Instant> waiting_since_;
  std::optional<Instant> current_since_;
};

}  // namespace shoal::manager::control
