#include "worker/service/backends.h"

#include <algorithm>
#include <optional>

namespace shoal::worker {

bool has_reachable_backend(const ServiceView& service, const std::set<NodeId>& missing) {
  return std::ranges::any_of(service.backends, [&missing](const ServiceView::Backend& backend) {
    return !missing.contains(backend.node);
  });
}

BackendAddresses select_backends(const ServiceView& service, const NetworkId& network,
                                 const std::set<NodeId>& missing, const PeerReach& reach,
                                 std::span<const Ip> in_use, bool clients_cache) {
  const bool awaits_proof = !clients_cache && !service.client_affinity;
  std::vector<std::pair<const ServiceView::Backend*, Reachability>> ranked;
  Reachability best = Reachability::kUnreachable;
  for (const ServiceView::Backend& backend : service.backends) {
    if (!backend.addresses.contains(network)) continue;
    Reachability rank = missing.contains(backend.node) ? Reachability::kUnreachable
                                                       : reach.of(backend.node, network);
    if (rank == Reachability::kUnproven && !awaits_proof) rank = Reachability::kReachable;
    ranked.emplace_back(&backend, rank);
    best = std::min(best, rank);
  }
  std::optional<std::set<Ip>> used;
  const auto is_used = [&](const Ip& ip) {
    if (!used) used.emplace(in_use.begin(), in_use.end());
    return used->contains(ip);
  };
  BackendAddresses out;
  for (const auto& [backend, rank] : ranked) {
    for (const Ip& ip : backend->addresses.at(network)) {
      if (rank != best && rank == Reachability::kUnreachable) {
        out.missing.push_back(ip);
      } else if (rank == best || is_used(ip)) {
        out.usable.push_back(ip);
        out.weighted.insert(out.weighted.end(), backend->weight, ip);
      }
    }
  }
  return out;
}

}  // namespace shoal::worker
