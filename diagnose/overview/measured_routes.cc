#include "diagnose/overview/measured_routes.h"

#include <algorithm>
#include <set>
#include <tuple>

namespace shoal::diagnose {

std::vector<diagnose::GetOverviewResponse::Route> measured_routes(const OverviewFacts& facts) {
  std::map<std::string, std::string> ids;  // by hostname
  for (const auto& member : facts.status.members()) ids[member.hostname()] = member.node_id();
  for (const auto& node : facts.nodes.nodes()) ids[node.description().hostname()] = node.id();
  std::set<std::tuple<std::string, std::string, std::string>> seen;
  std::vector<diagnose::GetOverviewResponse::Route> routes;
  for (const agent::ListPathsResponse& report : facts.paths) {
    for (const agent::Path& path : report.paths()) {
      if (path.state() == agent::Path::UNKNOWN || path.state() == agent::Path::BROKEN) continue;
      const auto [low, high] = std::minmax(report.node_id(), path.peer_id());
      if (!seen.emplace(low, high, path.transport()).second) continue;
      auto& route = routes.emplace_back();
      route.set_from_id(report.node_id());
      route.set_to_id(path.peer_id());
      route.set_transport(path.transport());
      route.set_relayed(!path.relay().empty());
      if (route.relayed()) route.set_relay_id(ids[path.relay()]);
      route.set_round_trip_us(path.round_trip_us());
      if (path.measured_probes() != 0) {
        route.set_loss_percent(100 * path.lost_probes() / path.measured_probes());
      }
    }
  }
  // The tunnel to a node behind NAT exists even if the two nodes share no network.
  for (const agent::ListPathsResponse& report : facts.paths) {
    for (const common::TunnelPath& path : report.tunnels()) {
      if (path.route() == common::TunnelPath::NONE) continue;
      const auto [low, high] = std::minmax(report.node_id(), path.peer_id());
      if (!seen.emplace(low, high, "tunnel").second) continue;
      auto& route = routes.emplace_back();
      route.set_from_id(report.node_id());
      route.set_to_id(path.peer_id());
      route.set_transport("tunnel");
      route.set_relayed(path.route() == common::TunnelPath::RELAYED);
      route.set_relay_id(path.relay_id());
      route.set_round_trip_us(path.round_trip_us());
    }
  }
  std::ranges::stable_sort(routes, std::greater(), [](const auto& route) {
    return std::pair(route.relayed(), route.loss_percent());
  });
  return routes;
}

}  // namespace shoal::diagnose
