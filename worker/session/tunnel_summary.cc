#include "worker/session/tunnel_summary.h"

#include <algorithm>
#include <set>

namespace shoal::worker {

common::TunnelSummary summarize_tunnel(const std::vector<TunnelPath>& paths) {
  common::TunnelSummary out;
  std::set<NodeId> relays;
  std::vector<uint32_t> round_trips;
  for (const TunnelPath& path : paths) {
    if (path.route == TunnelRoute::kNone) continue;
    if (path.over_tcp) out.set_over_tcp(out.over_tcp() + 1);
    if (path.route == TunnelRoute::kDirect) {
      out.set_direct(out.direct() + 1);
    } else {
      out.set_relayed(out.relayed() + 1);
      if (!path.relay.empty()) relays.insert(path.relay);
    }
    const auto round_trip = static_cast<uint32_t>(path.round_trip / std::chrono::microseconds(1));
    if (round_trip != 0) round_trips.push_back(round_trip);
  }
  for (const NodeId& relay : relays) {
    if (out.relay_ids_size() < kMaxSummarizedRelays) out.add_relay_ids(relay.str());
  }
  if (round_trips.empty()) return out;
  std::ranges::sort(round_trips);
  out.set_round_trip_us(round_trips[(round_trips.size() - 1) / 2]);
  out.set_max_round_trip_us(round_trips.back());
  return out;
}

bool is_worth_reporting(const common::TunnelSummary& sent, const common::TunnelSummary& now,
                        Duration age) {
  if (sent.direct() != now.direct() || sent.relayed() != now.relayed() ||
      sent.over_tcp() != now.over_tcp() || !std::ranges::equal(sent.relay_ids(), now.relay_ids())) {
    return true;
  }
  const auto differ = [](uint64_t a, uint64_t b) {
    return std::max(a, b) * 4 > std::min(a, b) * 5;
  };
  return (age >= kRoundTripReportInterval || sent.round_trip_us() == 0) &&
         (differ(sent.round_trip_us(), now.round_trip_us()) ||
          differ(sent.max_round_trip_us(), now.max_round_trip_us()));
}

}  // namespace shoal::worker
