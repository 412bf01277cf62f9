#include "worker/overlay/reconcile/peer_moves.h"

#include <utility>

#include "model/nat.h"

namespace shoal::worker {

// The tunnel finds a node behind NAT by other means, and knows it by its virtual address.
bool PeerMoves::on_record(const manager::Node& node, const Ip& vtep) {
  const std::optional<Ip>& listed = node.addresses.data_path;
  if (!listed || listed->family() != vtep.family() || manager::is_behind_nat(node) ||
      manager::is_virtual(vtep) || (vtep == listed && !moves_.contains(node.id))) {
    return false;
  }
  Move& move = moves_.try_emplace(node.id, Move{*listed, *listed, *listed}).first->second;
  return std::exchange(move.claimed, vtep) != vtep;
}

std::vector<NodeId> PeerMoves::on_paths(const std::vector<TunnelPath>& paths) {
  std::vector<NodeId> moved;
  for (const TunnelPath& path : paths) {
    const auto found = moves_.find(path.peer);
    if (found == moves_.end() || !path.address) continue;
    Move& move = found->second;
    if (path.address->ip != move.claimed || move.proven == move.claimed) continue;
    move.proven = move.claimed;
    moved.push_back(path.peer);
  }
  return moved;
}

void PeerMoves::on_nodes(const std::map<NodeId, manager::Node>& nodes) {
  std::erase_if(moves_, [&nodes](const auto& item) {
    const auto node = nodes.find(item.first);
    return node == nodes.end() || node->second.addresses.data_path != item.second.listed ||
           manager::is_behind_nat(node->second);
  });
}

void PeerMoves::apply(uint16_t tunnel_port, TunnelHost& host) const {
  const auto found = moves_.find(host.node);
  if (found == moves_.end()) return;
  const Move& move = found->second;
  host.vtep = move.proven;
  if (move.claimed == move.proven) return;
  host.claimed_vtep = move.claimed;
  host.other_addresses.push_back({move.claimed, tunnel_port});
}

}  // namespace shoal::worker
