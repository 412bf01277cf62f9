#include "worker/overlay/paths/traffic_meter.h"

#include <algorithm>

namespace shoal::worker {

void TrafficMeter::watch(const Overlays& overlays) {
  std::erase_if(overlays_, [&](const auto& item) { return !overlays.contains(item.first); });
  for (const auto& [network, transport] : overlays) overlays_[network].transport = transport;
}

void TrafficMeter::count_probe(const NetworkId& network) {
  if (const auto found = overlays_.find(network); found != overlays_.end()) ++found->second.probes;
}

TrafficMeter::Overlays TrafficMeter::take_due(Instant now) {
  std::vector<std::pair<Instant, NetworkId>> due;
  for (const auto& [network, overlay] : overlays_) {
    if (overlay.due <= now) due.emplace_back(overlay.due, network);
  }
  std::ranges::sort(due);
  due.resize(std::min(due.size(), kMaxSamples));
  Overlays out;
  for (const auto& [since, network] : due) {
    Overlay& overlay = overlays_.at(network);
    overlay.due = now + kSampleInterval;
    out.emplace(network, overlay.transport);
  }
  return out;
}

void TrafficMeter::record(const NetworkId& network, uint64_t sent_packets, Instant now) {
  const auto found = overlays_.find(network);
  if (found == overlays_.end()) return;
  Overlay& overlay = found->second;
  const std::optional<uint64_t> before = std::exchange(overlay.sent_packets, sent_packets);
  const uint64_t probes = std::exchange(overlay.probes, 0);
  const Duration elapsed = now - std::exchange(overlay.recorded, now);
  if (!before) return;
  const auto threshold =
      static_cast<uint64_t>(elapsed * int64_t{kBusyPacketsPerSecond} / std::chrono::seconds(1));
  // The counter of a recreated uplink starts again, which counts as idle.
  if (sent_packets > *before + probes + threshold) {
    overlay.busy_until = now + std::max(kBusyTime, 2 * elapsed);
  }
}

std::set<NetworkId> TrafficMeter::busy(Instant now) const {
  std::set<NetworkId> out;
  for (const auto& [network, overlay] : overlays_) {
    if (now < overlay.busy_until) out.insert(out.end(), network);
  }
  return out;
}

}  // namespace shoal::worker
