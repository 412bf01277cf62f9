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
    if (overlays.contains(network) && add(network, backend.node, catalogue)) {
      added.emplace_back(backend.node, overlays.at(network));
    }
  }
  return added;
}

bool BackendPaths::add(const NetworkId& network, const NodeId& node, const Catalogue& catalogue) {
  if (!peers[network].insert(node).second) return false;
  const PathKey path(node, overlays.at(network));
  needed.insert(path);
  if (site && is_cut_by_nat(path, *site, catalogue.nodes())) cut_by_nat.insert(path);
  return true;
}

bool BackendPaths::serves(const PathKey& path, const std::set<NetworkId>& networks) const {
  return std::ranges::any_of(networks, [&](const NetworkId& network) {
    const auto nodes = peers.find(network);
    return nodes != peers.end() && nodes->second.contains(path.first) &&
           overlays.at(network) == path.second;
  });
}

std::map<NetworkId, PathTransport> overlays_among(const std::vector<NetworkId>& joined,
                                                  const Catalogue& catalogue) {
  std::map<NetworkId, PathTransport> out;
  for (const NetworkId& id : joined) {
    const auto known = catalogue.networks().find(id);
    if (known == catalogue.networks().end() || known->second->spec.driver != "overlay") continue;
    out.emplace(id, transport_of_spec(known->second->spec));
  }
  return out;
}

BackendPaths find_backend_paths(const NodeId& self, const Catalogue& catalogue,
                                const std::vector<NetworkId>& joined) {
  BackendPaths out{overlays_among(joined, catalogue)};
  const NodesById& nodes = catalogue.nodes();
  if (const auto own = nodes.find(self); own != nodes.end() && uses_virtual_addresses(nodes)) {
    out.site = site_of(own->second, true);
  }
  for (const auto& [network, transport] : out.overlays) {
    for (const auto& [node, backends] : catalogue.backend_nodes_on(network)) {
      if (node != self) out.add(network, node, catalogue);
    }
  }
  return out;
}

}  // namespace shoal::worker
