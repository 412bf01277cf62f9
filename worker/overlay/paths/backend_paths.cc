#include "worker/overlay/paths/backend_paths.h"

#include <algorithm>

#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {
namespace {

PathTransport transport_of_spec(const manager::NetworkSpec& spec) {
  if (manager::is_by_esp(spec)) return PathTransport::kEsp;
  return manager::is_encrypted(spec) ? PathTransport::kTunnel : PathTransport::kVxlan;
}

std::set<PathKey> paths_cut_by_nat(const NodeId& self, const Catalogue& catalogue,
                                   const std::set<PathKey>& paths) {
  std::set<PathKey> out;
  const auto& nodes = catalogue.nodes();
  const auto own = nodes.find(self);
  if (own == nodes.end() || !uses_virtual_addresses(nodes)) return out;
  const Site site = site_of(own->second, true);
  for (const auto& [node, transport] : paths) {
    const auto peer = nodes.find(node);
    if (transport == PathTransport::kTunnel || peer == nodes.end()) continue;
    const bool esp_behind_nat = transport == PathTransport::kEsp && site.nat_address;
    if (esp_behind_nat || nat_separates(site, site_of(peer->second, true))) {
      out.emplace(node, transport);
    }
  }
  return out;
}

}  // namespace

std::set<PathKey> BackendPaths::of(const std::set<NetworkId>& networks) const {
  std::set<PathKey> out;
  for (const NetworkId& network : networks) {
    const auto found = peers.find(network);
    if (found == peers.end()) continue;
    const PathTransport transport = overlays.at(network);
    for (const NodeId& node : found->second) out.emplace(node, transport);
  }
  return out;
}

bool BackendPaths::covers(const ServiceView::Backend& backend) const {
  return std::ranges::all_of(backend.addresses, [&](const auto& item) {
    const auto known = peers.find(item.first);
    return known != peers.end() ? known->second.contains(backend.node)
                                : !joined.contains(item.first);
  });
}

BackendPaths find_backend_paths(const NodeId& self, const Catalogue& catalogue,
                                const std::function<bool(const NetworkId&)>& has_endpoint) {
  BackendPaths out;
  std::set<NetworkId>& joined = out.joined;
  for (const auto& [id, network] : catalogue.networks()) {
    if (network->spec.driver != "overlay") continue;
    out.overlays.emplace_hint(out.overlays.end(), id, transport_of_spec(network->spec));
    if (has_endpoint(id)) joined.insert(joined.end(), id);
  }
  for (const auto& [id, service] : catalogue.services()) {
    for (const ServiceView::Backend& backend : service->backends) {
      if (backend.node == self) continue;
      for (const auto& [network, addresses] : backend.addresses) {
        if (joined.contains(network)) out.peers[network].insert(backend.node);
      }
    }
  }
  out.needed = out.of(joined);
  out.cut_by_nat = paths_cut_by_nat(self, catalogue, out.needed);
  return out;
}

}  // namespace shoal::worker
