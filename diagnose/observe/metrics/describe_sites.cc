#include <algorithm>
#include <set>

#include "diagnose/observe/metrics/describe.h"

namespace shoal::diagnose::metrics {

void add_site_metrics(SiteFacts facts, Families& out) {
  using enum worker::TunnelRoute;
  using worker::TunnelPath;
  std::vector<TunnelPath>& paths = facts.tunnels.paths;
  out.gauge("shoal_node_behind_nat", "1 if this node is behind NAT.").add(facts.behind_nat);
  out.counter("shoal_relayed_packets_total", "Packets that this node relayed for others.")
      .add(facts.tunnels.relayed_packets);
  out.counter("shoal_relayed_bytes_total", "Bytes that this node relayed for others.")
      .add(facts.tunnels.relayed_bytes);
  Family routes = out.gauge("shoal_tunnel_paths", "Peers of the encrypted tunnel by route.");
  routes.add({{"route", "direct"}}, std::ranges::count(paths, kDirect, &TunnelPath::route));
  routes.add({{"route", "relayed"}}, std::ranges::count(paths, kRelayed, &TunnelPath::route));

  const auto name_of = [&facts](const NodeId& node) {
    const auto found = facts.hostnames.find(node);
    return found == facts.hostnames.end() ? node.str() : found->second;
  };
  std::erase_if(paths, [](const TunnelPath& path) { return path.route == kNone; });
  std::ranges::stable_partition(paths,
                                [](const TunnelPath& path) { return path.route == kRelayed; });
  Family round_trips = out.gauge("shoal_tunnel_round_trip_seconds",
                                 "The tunnel's round trip to a peer, or 0 if it is not measured.");
  // A sum of round trips has no meaning, so further peers and repeated hostnames have none.
  std::set<std::string> named;
  for (const TunnelPath& path : paths) {
    const std::string peer = name_of(path.peer);
    if (named.size() == kMaxNamed || !named.insert(peer).second) continue;
    const std::string relay = path.route == kRelayed ? name_of(path.relay) : "";
    round_trips.add({{"peer", peer}, {"relay", relay}},
                    std::chrono::duration<double>(path.round_trip).count());
  }
}

}  // namespace shoal::diagnose::metrics
