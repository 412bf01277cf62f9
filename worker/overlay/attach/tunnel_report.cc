#include "worker/overlay/attach/tunnel_report.h"

#include <algorithm>
#include <utility>

namespace shoal::worker {

void TunnelReport::send(const WorkerState& state, const vxlan::TunnelStatus& status) {
  const bool has_peers = !status.peers.empty();
  if (!options_.on_tunnel_paths || !(std::exchange(had_peers_, has_peers) || has_peers)) return;
  std::map<vxlan::PublicKey, NodeId> nodes;
  for (const TunnelHost& host : state.tunnel_hosts) nodes.emplace(host.key, host.node);
  TunnelPaths out{{}, status.relayed_packets, status.relayed_bytes};
  for (const vxlan::TunnelPeerStatus& peer : status.peers) {
    const auto node = nodes.find(peer.key);
    if (node == nodes.end() || peer.path == vxlan::PathKind::kNone) continue;
    TunnelPath& path = out.paths.emplace_back(TunnelPath{node->second, TunnelRoute::kDirect});
    path.round_trip = peer.rtt.value_or(Duration());
    path.over_tcp = peer.over_tcp;
    if (peer.path == vxlan::PathKind::kDirect) {
      if (!peer.over_tcp) path.address = peer.address;
      continue;
    }
    path.route = TunnelRoute::kRelayed;
    const auto relay = peer.relay ? nodes.find(*peer.relay) : nodes.end();
    if (relay != nodes.end()) path.relay = relay->second;
  }
  std::ranges::sort(out.paths, {}, &TunnelPath::peer);
  options_.on_tunnel_paths(std::move(out));
}

}  // namespace shoal::worker
