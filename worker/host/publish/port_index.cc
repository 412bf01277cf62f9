#include "worker/host/publish/port_index.h"

#include <algorithm>

namespace shoal::worker {

void PortIndex::add(const Claim& claim) {
  for (uint32_t port = claim.binding.host.first; port <= claim.binding.host.last; ++port) {
    claims_.emplace(key(claim.binding, port), claim);
  }
}

void PortIndex::remove(const Claim& claim) {
  for (uint32_t port = claim.binding.host.first; port <= claim.binding.host.last; ++port) {
    const auto [first, end] = claims_.equal_range(key(claim.binding, port));
    const auto found =
        std::find_if(first, end, [&](const auto& entry) { return entry.second == claim; });
    if (found != end) claims_.erase(found);
  }
}

const PortIndex::Claim* PortIndex::find_conflict(const PortBinding& binding) const {
  const auto end = claims_.upper_bound(key(binding, binding.host.last));
  for (auto at = claims_.lower_bound(key(binding, binding.host.first)); at != end; ++at) {
    if (in_the_way(binding, at->second.binding)) return &at->second;
  }
  return nullptr;
}

}  // namespace shoal::worker
