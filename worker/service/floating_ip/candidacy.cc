#include "worker/service/floating_ip/candidacy.h"

#include <algorithm>

#include "worker/service/backends.h"

namespace shoal::worker {

std::map<Ip, FloatingIpWish> floating_ip_wishes(
    const std::vector<const manager::ServiceView*>& services, const FloatingIpNode& node,
    const std::set<NodeId>& missing) {
  using Backend = manager::ServiceView::Backend;
  std::map<Ip, FloatingIpWish> out;
  for (const manager::ServiceView* service : services) {
    const bool has_local = std::ranges::count(service->backends, node.self, &Backend::node) > 0;
    const bool has_live = has_reachable_backend(*service, missing);
    for (const Ip& address : service->floating) {
      FloatingIpWish& wish = out[address];
      wish.services.push_back(service->name);
      wish.candidacy.will = node.will;
      wish.candidacy.has_session = node.has_session;
      FloatingIpFitness& fitness = wish.candidacy.fitness;
      fitness.in_majority = 2 * missing.size() < node.nodes;
      if (node.has_mesh && has_live) ++fitness.services;
      if (has_local && service->prefers_local) ++fitness.local;
    }
  }
  for (auto& [address, wish] : out) std::ranges::sort(wish.services);
  return out;
}

}  // namespace shoal::worker
