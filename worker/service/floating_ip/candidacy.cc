#include "worker/service/floating_ip/candidacy.h"

#include <algorithm>

#include "worker/service/backends.h"

namespace shoal::worker {

std::map<Ip, FloatingIpWish> floating_ip_wishes(
    const std::vector<const manager::ServiceView*>& services, const FloatingIpNode& node,
    const std::set<NodeId>& missing, const FloatingIpObstacles& obstacles) {
  using Backend = manager::ServiceView::Backend;
  std::map<Ip, FloatingIpWish> out;
  for (const manager::ServiceView* service : services) {
    const bool has_local = std::ranges::any_of(service->backends, [&node](const Backend& each) {
      return each.node == node.self && !each.withdrawn;
    });
    const bool has_live = has_reachable_backend(*service, missing);
    for (const Ip& address : service->floating) {
      FloatingIpWish& wish = out[address];
      wish.services.push_back(service->name);
      wish.candidacy.will = node.will;
      wish.candidacy.has_session = node.has_session;
      FloatingIpFitness& fitness = wish.candidacy.fitness;
      const auto obstacle = obstacles.find({address, service->id});
      const bool obstructed = obstacle != obstacles.end();
      if (node.has_mesh && has_live && !obstructed) ++fitness.services;
      // A node that serves some ports must outrank one that serves none.
      if (obstructed && obstacle->second.all_ports) continue;
      fitness.in_majority = 2 * missing.size() < node.nodes;
      if (has_local && service->prefers_local) ++fitness.local;
    }
  }
  for (auto& [address, wish] : out) {
    std::ranges::sort(wish.services);
    // A stale holder cannot lower its fitness, so the nodes that can serve raise theirs.
    uint16_t& served = wish.candidacy.fitness.services;
    if (served > 0 && node.stale_holders.contains(address)) ++served;
  }
  return out;
}

}  // namespace shoal::worker
