#include "manager/liveness/eviction_brake.h"

#include <algorithm>
#include <utility>

namespace shoal::manager {

bool EvictionBrake::set_limit(Duration limit) {
  if (std::exchange(limit_, limit) == limit) return false;
  not_before_ = Instant();
  return !missing_.empty();
}

void EvictionBrake::hold(const std::vector<NodeId>& nodes, Instant now) {
  if (limit_ == Duration::zero()) return;
  if (missing_.empty()) {
    began_ = last_return_ = not_before_ = now;
    began_on_wall_ = epoch_ + (now - Instant());
  }
  missing_.insert(nodes.begin(), nodes.end());
  most_are_back_ = false;
}

void EvictionBrake::resume(const NodeId& node, WallTime until, std::optional<Duration> outage,
                           Duration since_return, Instant now) {
  if (missing_.empty()) {
    const WallTime wall = epoch_ + (now - Instant());
    const WallTime end = (until == WallTime() ? wall : until) + outage.value_or(Duration::zero());
    // The earlier leader's clock may have been ahead of this one.
    began_on_wall_ = !outage && end <= wall ? wall : std::min(end + -limit_, wall);
    began_ = now - (wall - began_on_wall_);
    last_return_ = now - since_return;
    most_are_back_ = false;
  }
  missing_.insert(node);
}

void EvictionBrake::returned(const NodeId& node, Instant when) {
  if (missing_.erase(node) != 0) last_return_ = std::max(last_return_, when);
}

Instant EvictionBrake::ends_at() const {
  if (missing_.empty()) return Instant::max();
  const Instant latest = began_ + limit_;
  const Instant end = most_are_back_ ? std::min(latest, last_return_ + kHoldAfterReturn) : latest;
  return std::max(end, not_before_);
}

std::set<NodeId> EvictionBrake::release(Instant now) {
  return now < ends_at() ? std::set<NodeId>() : std::exchange(missing_, {});
}

}  // namespace shoal::manager
