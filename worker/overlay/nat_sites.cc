#include "worker/overlay/nat_sites.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "model/nat.h"
#include "vxlan/crypt/node_tunnel.h"
#include "worker/overlay/operations.h"
#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {
namespace {

// TCP may win the race after a relay's restart, until the next probes find UDP again.
constexpr Duration kTcpWarningDelay = std::chrono::seconds(5);

// A node behind NAT may not reach the real address of an ordinary node either, so all of its gossip
// takes the tunnel, which can use a relay.
std::optional<gossip::SecondNetwork> second_network_of(const Site& site, const NodesById& nodes) {
  if (!site.virtual_address) return std::nullopt;
  gossip::SecondNetwork out{{*site.virtual_address, manager::virtual_range().length},
                            kVirtualMtu,
                            site.nat_address.has_value()};
  if (!site.nat_address) return out;
  for (const auto& [id, node] : nodes) {
    const manager::NodeAddresses& addresses = node.addresses;
    if (!addresses.virtual_address || !addresses.gossip) continue;
    out.detours.emplace(id, HostPort{*addresses.virtual_address, addresses.gossip->port});
  }
  return out;
}

}  // namespace

NatSites::NatSites(WorkerContext& context, const Ip& advertised, const Ip& local, Peers& peers,
                   GossipMembership& membership, KernelSync& kernel, std::function<void()> on_moved)
    : context_(context),
      peers_(peers),
      membership_(membership),
      kernel_(kernel),
      on_moved_(std::move(on_moved)),
      advertised_(advertised),
      local_(local) {
  const auto on_change = [this](const AssignmentChange& change) {
    if (change.nodes) update();
    const auto was_updated = [this](const manager::Network& network) {
      return network.update.id != 0 &&
             !context_.ports.sandboxes.table().on_network(network.id).empty();
    };
    if (site_.nat_address && std::ranges::any_of(change.update.networks, was_updated)) on_moved_();
  };
  context.assignments.subscribe(AssignmentStage::kSites, "nat-sites", on_change);
  peers.watch_vteps([this](const NodeId& owner, const Ip& vtep) {
    const NodesById& nodes = context_.catalogue().nodes();
    const auto node = nodes.find(owner);
    if (node != nodes.end() && moves_.on_record(node->second, vtep)) hosts_changed();
  });
}

void NatSites::update() {
  const NodesById& nodes = context_.catalogue().nodes();
  moves_.on_nodes(nodes);
  const auto own = nodes.find(context_.self);
  const Site site =
      own == nodes.end() ? Site() : site_of(own->second, uses_virtual_addresses(nodes));
  const Site before = std::exchange(site_, site);
  membership_.set_second_network(second_network_of(site, nodes));
  membership_.set_site_seeds(site_seeds(addresses_, site, nodes));
  if (site.nat_address.has_value() == before.nat_address.has_value()) return;
  if (site.nat_address) {
    log::info("worker", "this node is behind NAT address={} virtual_address={}",
              site.nat_address->str(), site.virtual_address->str());
  } else {
    log::info("worker", "this node is no longer behind NAT");
  }
  // Another node may have this host's private address.
  peers_.set_self(site.nat_address ? *site.virtual_address : advertised_);
  on_moved_();
}

bool NatSites::set_data_path(const Ip& advertised, const Ip& local) {
  const bool moved = advertised != advertised_;
  if (!moved && local == local_) return false;
  advertised_ = advertised;
  local_ = local;
  if (moved) {
    if (!site_.nat_address) peers_.set_self(advertised);
    on_moved_();
  }
  kernel_.mark_dirty();
  return moved;
}

// Other networks keep the real address, and so still work between the nodes behind one router.
Ip NatSites::vtep_on(const NetworkId& id) const {
  if (!site_.nat_address) return advertised_;
  const manager::Network* const known = context_.network(id);
  const bool tunnel = known == nullptr || uses_virtual_vtep(overlay_of(*known));
  return tunnel ? *site_.virtual_address : advertised_;
}

void NatSites::fill(WorkerState& state) const {
  state.data_path_address = local_;
  state.behind_nat = local_ != advertised_;
  state.site = site_;
  state.cluster_encrypts = context_.catalogue().has_encrypted_network();
  state.cluster_uses_vxlan = context_.catalogue().has_clear_overlay();
  state.keeps_tunnel = site_.virtual_address || (site_.relay && state.cluster_encrypts);
  if (!site_.virtual_address) return;
  const NodesById& nodes = context_.catalogue().nodes();
  if (const auto own = nodes.find(context_.self); own != nodes.end()) {
    state.side_addresses = side_addresses_of(own->second, local_);
  }
}

void NatSites::set_addresses(SiteAddresses addresses) {
  if (addresses == addresses_) return;
  addresses_ = std::move(addresses);
  membership_.set_site_seeds(site_seeds(addresses_, site_, context_.catalogue().nodes()));
  if (site_.nat_address) hosts_changed();
}

void NatSites::allow_tunnels(bool allowed) {
  if (std::exchange(tunnels_allowed_, allowed) != allowed) hosts_changed();
}

void NatSites::hosts_changed() {
  ++addresses_version_;
  kernel_.mark_dirty();
}

std::vector<TunnelHost> NatSites::tunnel_hosts() const {
  if (!tunnels_allowed_) return {};
  const NodesById& nodes = context_.catalogue().nodes();
  std::vector<TunnelHost> hosts = tunnel_hosts_of(nodes, context_.self);
  for (TunnelHost& host : hosts) {
    moves_.apply(vxlan::kTunnelPort, host);
    add_site_addresses(addresses_, site_, nodes.at(host.node), vxlan::kTunnelPort, host);
  }
  return hosts;
}

void NatSites::set_tunnel_paths(TunnelPaths paths) {
  tunnel_paths_ = std::move(paths);
  for (const NodeId& node : moves_.on_paths(tunnel_paths_.paths)) {
    log::info("worker", "a node has answered the tunnel at its new address node={}", node.str());
    hosts_changed();
  }
  std::map<NodeId, Instant> before = std::exchange(over_tcp_since_, {});
  for (const TunnelPath& path : tunnel_paths_.paths) {
    if (!path.over_tcp || path.route != TunnelRoute::kDirect) continue;
    over_tcp_since_.insert(*before.try_emplace(path.peer, context_.ports.clock.now()).first);
  }
}

const TunnelPath* NatSites::path_to(const NodeId& peer) const {
  const auto path = std::ranges::lower_bound(tunnel_paths_.paths, peer, {}, &TunnelPath::peer);
  return path == tunnel_paths_.paths.end() || path->peer != peer ? nullptr : &*path;
}

std::optional<NodeId> NatSites::relay_of(const NodeId& peer) const {
  const TunnelPath* const path = path_to(peer);
  if (path == nullptr || path->route != TunnelRoute::kRelayed) return std::nullopt;
  return path->relay;
}

std::vector<HealthWarning> NatSites::warnings(const std::vector<OverlayNetwork>& networks) const {
  const NodesById& nodes = context_.catalogue().nodes();
  std::vector<HealthWarning> out = nat_warnings(nodes, context_.self);
  std::set<std::string> relays;
  for (const auto& [relay, since] : over_tcp_since_) {
    const auto node = nodes.find(relay);
    if (node == nodes.end() || context_.ports.clock.now() - since < kTcpWarningDelay) continue;
    // Only the end that has dialed warns.
    if (!manager::is_relay(node->second)) continue;
    relays.insert(node->second.description.hostname);
  }
  if (!relays.empty()) {
    out.push_back(tcp_path_warning(relays, vxlan::kTunnelPort, site_.nat_address.has_value()));
  }
  for (HealthWarning& warning :
       cut_network_warnings(nodes, context_.self, networks, peers_.remotes())) {
    out.push_back(std::move(warning));
  }
  return out;
}

}  // namespace shoal::worker
