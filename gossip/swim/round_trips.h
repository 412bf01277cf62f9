// RoundTrips measures how far away members are, so that the failure detector gives a distant member
// more time. The default timeouts cover a round trip of about 150 ms; a satellite link takes 1 s.
// An ack counts even if its probe has already timed out. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>

#include "base/types/id.h"
#include "base/types/time.h"

namespace shoal::gossip {

class RoundTrips {
 public:
  // An ack that takes longer comes from a stalled daemon rather than from a distant one.
  static constexpr Duration kMaxRoundTrip = std::chrono::seconds(3);

  void sent(const NodeId& to, uint32_t number, Instant now) {
    if (pings_.size() == kMaxPings) pings_.pop_front();
    pings_.push_back({to, number, now});
  }

  // A round trip up to `covered` needs no extra time. If the member was found stalled since the
  // ping, the delay says nothing about the distance.
  void acked(const NodeId& from, uint32_t number, Instant now, Duration covered,
             Instant found_stalled) {
    const auto ping = std::ranges::find(pings_, number, &SentPing::number);
    if (ping == pings_.end() || ping->to != from) return;
    const Instant sent_at = ping->at;
    pings_.erase(ping);
    if (now - sent_at <= covered) {
      distant_.erase(from);
    } else if (now - sent_at <= kMaxRoundTrip && found_stalled < sent_at) {
      distant_[from] = now - sent_at;
    }
  }

  // Returns the last round trip of a distant member, and zero for all others.
  Duration of(const NodeId& id) const {
    const auto found = distant_.find(id);
    return found == distant_.end() ? Duration::zero() : found->second;
  }

  // After a stall of this node, the acks that wait for it look later than they were.
  void discard_pings() { pings_.clear(); }
  void forget(const NodeId& id) { distant_.erase(id); }

 private:
  // More than a node sends within kMaxRoundTrip.
  static constexpr size_t kMaxPings = 64;

  struct SentPing {
    NodeId to;
    uint32_t number = 0;
    Instant at;
  };

  std::deque<SentPing> pings_;  // unanswered, oldest first
  std::map<NodeId, Duration> distant_;
};

}  // namespace shoal::gossip
