#include "worker/overlay/paths/backend_paths.h"

#include <algorithm>

#include "worker/overlay/reconcile/sites.h"

namespace shoal::worker {
namespace {

PathTransport transport_of_spec(const manager::NetworkSpec& spec) {
  if (manager::is_by_esp(spec)) return PathTransport::kEsp;
  return manager::is_encrypted(spec) ? PathTransport::kTunnel : PathTransport::kVxlan;
}

bool is_cut_by_nat(const PathKey& path, const Site& site, const NodesById& nodes) {
  const auto& [node, transport] = path;
  const auto peer = nodes.find(node);
  if (transport == PathTransport::kTunnel || peer == nodes.end()) return false;
  const bool esp_behind_nat = transport == PathTransport::kEsp && site.nat_address;
  return esp_behind_nat || nat_separates(site, site_of(peer->second, true));
}

}  // namespace

std::vector<PathKey> BackendPaths::add(const ServiceView::Backend& backend,
                                       const Catalogue& catalogue) {
  std::vector<PathKey> added;
  for (const auto& [network, addresses] : backend.addresses) {
    if (!joined.contains(network) || !peers[network].insert(backend.node).second) continue;
    const PathKey& path = added.emplace_back(backend.node, overlays.at(network));
    needed.insert(path);
    if (site && is_cut_by_nat(path, *site, catalogue.nodes())) cut_by_nat.insert(path);
  }
  return added;
}

bool BackendPaths::serves(const PathKey& path, const std::set<NetworkId>& networks) const {
  return std::ranges::any_of(networks, [&](const NetworkId& network) {
    const auto nodes = peers.find(network);
    return nodes != peers.end() && nodes->second.contains(path.first) &&
           overlays.at(network) == path.second;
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
  const NodesById& nodes = catalogue.nodes();
  if (const auto own = nodes.find(self); own != nodes.end() && uses_virtual_addresses(nodes)) {
    out.site = site_of(own->second, true);
  }
  for (const auto& [id, service] : catalogue.services()) {
    for (const ServiceView::Backend& backend : service->backends) {
      if (backend.node != self) out.add(backend, catalogue);
    }
  }
  return out;
}

}  // namespace shoal::worker
