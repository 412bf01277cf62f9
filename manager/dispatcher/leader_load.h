// LeaderLoad decides whether the leader is behind with its sessions.
//
// The transport has a queue of its own, which can be long while the strand is on time. The leader
// sees it only in its effects: many nodes' writes and registrations are late, many nodes give up a
// stream before it is answered, or many connect and need a TLS handshake each. A few slow or
// reconnecting nodes prove nothing about the leader. This is a pure core with one owner.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>

#include "base/types/id.h"
#include "base/types/time.h"

namespace shoal::manager {

class LeaderLoad {
 public:
  // A write, or a stream that has not registered, is late after this time.
  static constexpr Duration kLate = std::chrono::seconds(2);
  // The streams are counted at this interval.
  static constexpr Duration kInterval = std::chrono::seconds(1);
  // A fiftieth of all nodes, and at least this many, must be late within kLateTime.
  static constexpr size_t kMinLateNodes = 8;
  static constexpr Duration kLateTime = std::chrono::seconds(10);
  // More than this many nodes must open a stream within kOpeningTime.
  static constexpr size_t kFewOpenings = 32;
  static constexpr Duration kOpeningTime = std::chrono::seconds(5);
  // The nodes need this long to get a session or to answer, once the queue is short again.
  static constexpr Duration kAftermath = std::chrono::seconds(20);

  void opened(const NodeId& node, Instant now) { openings_[node] = now; }
  void late(const NodeId& node, Instant now) { late_[node] = now; }
  bool is_due(Instant now) const { return now >= counted_at_ + kInterval; }
  void count(size_t nodes, Instant now) {
    counted_at_ = now;
    std::erase_if(openings_, [now](const auto& each) { return now - each.second > kOpeningTime; });
    std::erase_if(late_, [now](const auto& each) { return now - each.second > kLateTime; });
    if (late_.size() >= std::max(kMinLateNodes, nodes / 50) || openings_.size() > kFewOpenings) {
      busy_at_ = now;
    }
  }

  // The queue is long now.
  bool is_busy(Instant now) const { return now - busy_at_ <= kLate; }
  // The queue may still be the reason for a node's silence.
  bool is_behind(Instant now) const { return now - busy_at_ <= kAftermath; }

 private:
  static constexpr Instant kNever{INT64_MIN / 2};

  std::map<NodeId, Instant> openings_;
  std::map<NodeId, Instant> late_;
  Instant counted_at_ = kNever;
  Instant busy_at_ = kNever;
};

}  // namespace shoal::manager
