#include "worker/dataplane/client/kept_nodes.h"

#include <algorithm>

namespace shoal::worker::dataplane {
namespace {

// The managers store the end of the hold time, so it must not change with every beacon's delay.
constexpr Duration kUntilTolerance = std::chrono::seconds(10);

}  // namespace

std::optional<WallTime> KeptNodes::receive(const Beacon& beacon, Instant now, WallTime wall) {
  uint64_t& last = stamps_[beacon.sender];
  if (beacon.stamp <= last) return std::nullopt;
  last = beacon.stamp;
  const WallTime until = wall + beacon.left;
  const auto [at, added] = kept_.try_emplace(beacon.sender);
  Kept& kept = at->second;
  // Beacons end with the hold time, which `left` gives in whole seconds.
  kept.deadline = now + std::min<Duration>(timeout_, beacon.left + std::chrono::seconds(1));
  if (!added && std::chrono::abs(until - kept.until) <= kUntilTolerance) return kept.until;
  kept.until = until;
  changes_.push_back({beacon.sender, until, !added});
  return until;
}

void KeptNodes::resume(Duration lateness, Instant now) {
  for (auto& [node, kept] : kept_) {
    kept.deadline = std::min(kept.deadline + lateness, now + timeout_);
  }
}

void KeptNodes::tick(Instant now) {
  std::erase_if(kept_, [&](const auto& item) {
    if (item.second.deadline > now) return false;
    changes_.push_back({item.first, std::nullopt});
    return true;
  });
}

}  // namespace shoal::worker::dataplane
