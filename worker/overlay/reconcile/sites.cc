#include "worker/overlay/reconcile/sites.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/nat.h"

namespace shoal::worker {
namespace {

// Overlays have VNIs from 1 on.
constexpr Vni kVirtualVni{0};
constexpr size_t kMaxNamedNodes = 5;

// Returns "node a", or "nodes a, b and 3 more".
std::string named_nodes(const std::set<std::string>& names) {
  std::string out = format("{} {}", names.size() == 1 ? "node" : "nodes",
                           shoal::join(names | std::views::take(kMaxNamedNodes), ", "));
  if (names.size() > kMaxNamedNodes) out += format(" and {} more", names.size() - kMaxNamedNodes);
  return out;
}

HealthWarning cut_network_warning(const OverlayNetwork& network, bool behind_nat,
                                  const std::set<std::string>& peers) {
  const std::string cause = "network " + network.name +
                            (network.esp ? " uses ESP" : " is not encrypted") +
                            ", so it cannot reach " + named_nodes(peers) + " across " +
                            (behind_nat ? "this node's NAT" : "NAT");
  return {Code::kNatCutsNetwork, cause,
          std::string("run `shoal network update --opt ") +
              (network.esp ? "encryption=tunnel " : "encrypted ") + network.name + "`"};
}

}  // namespace

bool uses_virtual_addresses(const NodesById& nodes) {
  return std::ranges::any_of(nodes, [](const auto& item) {
    return manager::virtual_address_in_use(item.second.addresses).has_value();
  });
}

Site site_of(const manager::Node& node, bool in_use) {
  Site out{.relay = manager::is_relay(node)};
  if (!in_use || !node.addresses.virtual_address) return out;
  out.virtual_address = node.addresses.virtual_address;
  out.nat_address = node.addresses.nat_address;
  return out;
}

Mac virtual_mac(const Ip& address) {
  std::array<uint8_t, 6> bytes{0x02, 0x53};
  std::ranges::copy(address.bytes().first(4), bytes.begin() + 2);
  return Mac(bytes);
}

std::optional<VirtualNetwork> plan_virtual_network(const WorkerState& state, uint32_t link_mtu) {
  if (!state.site.virtual_address) return std::nullopt;
  VirtualNetwork out{*state.site.virtual_address};
  out.tunnel.vni = kVirtualVni;
  out.tunnel.device = kVirtualLinkName;
  out.tunnel.mtu =
      std::clamp(overlay_mtu(link_mtu, state.data_path_address, true), kMinMtuV4, kVirtualMtu);
  for (const TunnelHost& host : state.tunnel_hosts) {
    if (!host.site.virtual_address || !(state.site.nat_address || host.site.nat_address)) continue;
    out.neighbors.push_back(*host.site.virtual_address);
    out.tunnel.hosts.emplace(virtual_mac(*host.site.virtual_address), host.key);
    out.tunnel.peers.insert(host.key);
  }
  std::ranges::sort(out.neighbors);
  return out;
}

std::vector<HealthWarning> nat_warnings(const NodesById& nodes, const NodeId& self) {
  const auto own = nodes.find(self);
  if (own == nodes.end() || !manager::is_behind_nat(own->second)) return {};
  if (std::ranges::any_of(nodes | std::views::values, manager::is_relay)) return {};
  return {
      HealthWarning{Code::kNoRelay, "this node is behind NAT, and the cluster has no relay",
                    "run `shoal node update --label-add shoal.relay=true NODE` for a node that all "
                    "others can reach"}};
}

HealthWarning tcp_path_warning(const std::set<std::string>& relays, uint16_t tunnel_port,
                               bool behind_nat) {
  const std::string port = std::to_string(tunnel_port) + "/udp";
  return {Code::kPortBlocked,
          port + " is blocked " + (behind_nat ? "from this node to " : "between this node and ") +
              named_nodes(relays) + ", so encrypted overlay traffic takes a slower path over TCP",
          "allow " + port +
              (behind_nat ? " to the managers in this site's firewall and in theirs"
                          : " between all nodes, in their firewalls and in any security group")};
}

std::vector<HealthWarning> cut_network_warnings(const NodesById& nodes, const NodeId& self,
                                                const std::vector<OverlayNetwork>& networks,
                                                const SharedList<RemoteEndpoint>& remotes) {
  std::vector<HealthWarning> out;
  const auto own = nodes.find(self);
  if (own == nodes.end() || !uses_virtual_addresses(nodes)) return out;
  const Site site = site_of(own->second, true);
  std::map<NetworkId, std::set<std::string>> cut;
  for (const OverlayNetwork& network : networks) {
    if (transport_of(network) != PathTransport::kTunnel) cut[network.id];
  }
  if (cut.empty()) return out;
  for (const RemoteEndpoint& remote : remotes) {
    const auto peers = cut.find(remote.network);
    const auto peer = nodes.find(remote.node);
    if (peers != cut.end() && peer != nodes.end() &&
        nat_separates(site, site_of(peer->second, true))) {
      peers->second.insert(peer->second.description.hostname);
    }
  }
  for (const OverlayNetwork& network : networks) {
    const auto peers = cut.find(network.id);
    if (peers == cut.end() || peers->second.empty()) continue;
    out.push_back(cut_network_warning(network, site.nat_address.has_value(), peers->second));
  }
  return out;
}

}  // namespace shoal::worker
