// Worker: follows the nodes that are behind NAT, which may include this one; see worker.h.
#include <algorithm>

#include "base/runtime/log.h"
#include "model/nat.h"
#include "worker/overlay/reconcile/sites.h"
#include "worker/overlay/worker.h"

namespace shoal::worker {
namespace {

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

void Worker::follow_sites() {
  const NodesById& nodes = catalogue_.nodes();
  const auto own = nodes.find(config_.self);
  const Site site =
      own == nodes.end() ? Site() : site_of(own->second, uses_virtual_addresses(nodes));
  const Site before = std::exchange(site_, site);
  if (auto network = second_network_of(site, nodes); network != second_network_) {
    second_network_ = std::move(network);
    set_second_network();
  }
  if (site.nat_address.has_value() == before.nat_address.has_value()) return;
  if (site.nat_address) {
    log::info("worker", "this node is behind NAT address={} virtual_address={}",
              site.nat_address->str(), site.virtual_address->str());
  } else {
    log::info("worker", "this node is no longer behind NAT");
  }
  // Another node may have this host's private address.
  peers_.set_self(site.nat_address ? *site.virtual_address : config_.data_path);
  for (const auto& [id, endpoint] : locals()) {
    if (endpoint.plumbed) advertise(endpoint.record);
  }
}

void Worker::set_second_network() {
  if (!gossip_) return;
  const Status set = gossip_->set_second_network(second_network_);
  if (set) return;
  log::error("worker", "cannot gossip at the virtual address error={}", set.error().message);
  gossip_error_ = set.error().message;
  gossip_timer_->wake_at(ports_.clock.now() + kGossipRetry, guarded([this] {
                           gossip_error_.clear();
                           set_second_network();
                         }));
}

// Other networks keep the real address, and so still work between the nodes behind one router.
Ip Worker::vtep_on(const NetworkId& id) const {
  if (!site_.nat_address) return config_.data_path;
  const manager::Network* const known = network(id);
  const bool tunnel =
      known == nullptr || (manager::is_encrypted(known->spec) && !manager::is_by_esp(known->spec));
  return tunnel ? *site_.virtual_address : config_.data_path;
}

bool Worker::keeps_tunnel() const {
  return site_.virtual_address || (site_.relay && catalogue_.has_encrypted_network());
}

void Worker::check_address(const NodeId& node, const HostPort& address) {
  if (gossip_) gossip_->check_address(node, address);
}

std::optional<Instant> Worker::answered_at(const NodeId& node, const HostPort& address) const {
  return gossip_ ? gossip_->answered_at(node, address) : std::nullopt;
}

std::optional<NodeId> Worker::relay_of(const NodeId& peer) const {
  const auto path = std::ranges::lower_bound(tunnel_paths_.paths, peer, {}, &TunnelPath::peer);
  if (path == tunnel_paths_.paths.end() || path->peer != peer) return std::nullopt;
  return path->route == TunnelRoute::kRelayed ? std::optional(path->relay) : std::nullopt;
}

std::vector<HealthWarning> Worker::site_warnings() const {
  std::vector<HealthWarning> out = nat_warnings(catalogue_.nodes(), config_.self);
  for (HealthWarning& warning : cut_network_warnings(catalogue_.nodes(), config_.self,
                                                     desired_.networks, peers_.remotes())) {
    out.push_back(std::move(warning));
  }
  return out;
}

}  // namespace shoal::worker
