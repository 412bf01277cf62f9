// RollCall finds the members that this node's side of a partition cannot reach.
//
// An ordinary verdict needs relays that answer, and three accusers. The small side of a partition
// has neither, and is not isolated either. A roll call makes up for that with persistence: it asks
// each member many times by datagram, by stream, and through the members that have answered.
// docs/protocol/gossip.md#roll-call has the rules.
//
// Time is counted in rounds, so a stall of this node counts against no member. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "base/types/id.h"

namespace shoal::gossip {

class RollCall {
 public:
  struct Attempt {
    NodeId target;
    uint32_t number = 0;  // It is the same in all attempts, so a late answer counts.
    bool by_stream = false;
    std::vector<NodeId> relays{};
  };
  struct Round {
    std::vector<Attempt> attempts;
    std::vector<NodeId> absent;
  };

  bool running() const { return !called_.empty() || !waiting_.empty(); }
  // A second partition may cut off members that have answered, so a running call can start again.
  bool may_start() const;
  // The members are called in this order. Those that are being called keep their progress.
  void start(const std::vector<NodeId>& members);
  // `take_number` returns the number of a new ping.
  Round next_round(const std::function<bool(const NodeId&)>& is_live,
                   const std::function<uint32_t()>& take_number);

  // The target of this ping is alive or stalled. `from` is the target or a relay, or is empty if
  // no datagram brought the answer. Other numbers are ignored.
  void answered(uint32_t number, const NodeId& from);
  // A connection was refused, or timed out.
  void stream_failed(const NodeId& target);
  // There is another sign of life, which does not prove that this node's packets reach the member.
  void heard_of(const NodeId& member);

 private:
  struct Called {
    uint32_t number = 0;
    int rounds = 0;
    int silent_rounds = 0;
    int failed_streams = 0;
    NodeId last_relay{};
  };

  std::vector<NodeId> next_relays(Called& called) const;

  std::deque<NodeId> waiting_;
  std::map<NodeId, Called> called_;
  std::set<NodeId> relays_;  // These members have answered.
  int rounds_ = 0;           // since the last start
};

}  // namespace shoal::gossip
