// Judges the host's routes against the subnets and pools of its networks; see verdicts.h.
#include <algorithm>

#include "base/codec/shell_word.h"
#include "diagnose/verdict/host/verdicts.h"
#include "model/ipam/subnet_index.h"

namespace shoal::diagnose::host_check {
namespace {

// These bound the size of the answer.
constexpr size_t kMaxRouteFindings = 16;
constexpr size_t kMaxRouteLines = 8;

std::string route_line(const HostRoute& route) {
  return "Route " + route.destination.str() +
         (route.gateway ? " via " + route.gateway->str() : "") +
         (route.link.empty() ? "" : " dev " + route.link) + ".";
}

bool collides(const HostRoute& route, const NetworkSubnet& network) {
  if (!route.destination.overlaps(network.subnet)) return false;
  // A route through a container is deliberate, and a bridge has a route to its own subnet.
  return !route.own_link || (network.overlay && !route.gateway);
}

std::string how_to_move(const NetworkSubnet& network) {
  if (network.network == "bridge") {
    return "set bip in shoald's configuration, stop its containers and restart shoald.";
  }
  if (network.network != "shoal_gwbridge") return "recreate the network with another `--subnet`.";
  return "drain the node: the bridge gets another subnet after its last container. Tasks that move "
         "leave their local data behind.";
}

// Returns the route that the host would use without Shoal's bridges, or null.
const HostRoute* foreign_route_to(const Ip& address, const std::vector<HostRoute>& routes) {
  const HostRoute* best = nullptr;
  for (const HostRoute& route : routes) {
    if (route.own_link || !route.destination.contains(address)) continue;
    if (best == nullptr || route.destination.length > best->destination.length) best = &route;
  }
  return best;
}

std::optional<diagnose::Finding> judge_subnet(const std::string& host, const NetworkSubnet& network,
                                              const std::vector<HostRoute>& routes) {
  FindingText text;
  bool conflict = network.overlay;
  for (const HostRoute& route : routes) {
    if (!collides(route, network)) continue;
    // A bridge's own route wins over a summary route, and only hides a part of that range.
    conflict = conflict || !route.gateway || route.destination.length >= network.subnet.length;
    if (text.evidence.size() < kMaxRouteLines) text.evidence.push_back(route_line(route));
  }
  if (text.evidence.empty()) return std::nullopt;
  text.summary = "Subnet " + network.subnet.str() + " of network \"" + network.network +
                 "\" overlaps a route of " + host +
                 ", so containers cannot reach other hosts in the overlap.";
  text.remedy = "Remove or narrow the route if it is obsolete. Otherwise " + how_to_move(network);
  return conflict ? warning_finding(Code::kRouteOverlap, std::move(text))
                  : note_finding(Code::kRouteOverlap, std::move(text));
}

// Says whether the routes together leave no address of the pool.
bool covers(std::vector<Prefix> routes, const Prefix& pool) {
  std::ranges::sort(routes);
  Ip next = pool.first();
  for (const Prefix& route : routes) {
    if (!route.contains(next)) continue;
    if (route.last() >= pool.last()) return true;
    next = route.last().plus(1);
  }
  return false;
}

void judge_pools(const std::string& host, const RouteFacts& facts,
                 const std::vector<HostRoute>& routes, Outcome& out) {
  std::vector<Prefix> foreign;
  for (const HostRoute& route : routes) {
    if (!route.own_link) foreign.push_back(route.destination.network());
  }
  const auto evidence = [&routes](const std::vector<Prefix>& pools) {
    std::vector<std::string> lines;
    for (const HostRoute& route : routes) {
      const auto overlaps = [&](const Prefix& pool) { return pool.overlaps(route.destination); };
      if (route.own_link || std::ranges::none_of(pools, overlaps)) continue;
      if (lines.size() < kMaxRouteLines) lines.push_back(route_line(route));
    }
    return lines;
  };
  std::vector<Prefix> local = facts.local_pools;
  std::erase_if(local, [](const Prefix& pool) { return pool.ip.is_v6(); });
  const auto covered = [&foreign](const Prefix& pool) { return covers(foreign, pool); };
  if (!local.empty() && std::ranges::all_of(local, covered)) {
    out.findings.push_back(warning_finding(
        Code::kRouteOverlap,
        {"The routes of " + host + " cover every address pool for bridge networks.",
         "Set default-address-pools in shoald's configuration to a range that this host does not "
         "route, and run `systemctl reload shoald`.",
         evidence(local)}));
  }
  if (!facts.overlay_pool) return;
  FindingText text{
      "",
      "Create the cluster with `shoal init --default-addr-pool CIDR`, and name an unused range.",
      evidence({*facts.overlay_pool})};
  if (text.evidence.empty()) return;
  const std::string pool = facts.overlay_pool->str() + ", the default address pool for overlays";
  if (covered(*facts.overlay_pool)) {
    text.summary = "The routes of " + host + " cover " + pool + ".";
    return out.findings.push_back(warning_finding(Code::kRouteOverlap, std::move(text)));
  }
  text.summary = "Routes of " + host + " overlap " + pool + ".";
  text.remedy =
      "New networks avoid these routes. Before joining a cluster, check that none of its networks "
      "uses them: run `shoal network inspect NETWORK` on a manager.";
  out.findings.push_back(note_finding(Code::kRouteOverlap, std::move(text)));
}

}  // namespace

std::optional<Finding> judge_hidden(const std::string& host, const NetworkSubnet& network,
                                    const RouteFacts& facts) {
  for (const auto& [address, owner] : facts.needed) {
    if (!network.subnet.contains(address)) continue;
    const HostRoute* const route = foreign_route_to(address, facts.routes);
    const bool taken = std::ranges::count(network.taken, address) != 0;
    // judge_subnet() reports a route that overrides the bridge's.
    if (!taken && route != nullptr && route->destination.length > network.subnet.length) continue;
    FindingText text{"Subnet " + network.subnet.str() + " of network \"" + network.network +
                         "\" covers " + address.str() + ", the address of " + owner + ", so " +
                         (network.overlay ? "its containers" : host) + " cannot reach it.",
                     "To end the overlap, "};
    // Shoal does not know a client's address, and could allocate the same subnet again.
    if (network.network == "shoal_gwbridge") {
      text.remedy += "set gwbridge-subnets in shoald's configuration, restart shoald, and ";
    }
    text.remedy += how_to_move(network);
    if (!network.overlay && !taken && route != nullptr) {
      text.remedy = "To let the host reach it now, run `ip route add " + address.str() +
                    (route->gateway ? " via " + route->gateway->str() : "") +
                    (route->link.empty() ? "" : " dev " + as_shell_word(route->link)) +
                    (route->gateway && !route->link.empty() ? " onlink`. " : "`. ") + text.remedy;
    }
    return warning_finding(Code::kRouteOverlap, std::move(text));
  }
  return std::nullopt;
}

Hop overlap_hop(std::string name, const std::string& host, Finding overlap) {
  overlap.set_severity(Finding::ERROR);
  overlap.add_nodes(host);
  Hop hop = failed_hop(std::move(name), std::move(overlap));
  hop.set_node(host);
  return hop;
}

Outcome judge_routes(const std::string& host, const RouteFacts& facts) {
  std::vector<HostRoute> routes = facts.routes;
  std::erase_if(routes, [](const HostRoute& route) {
    return !manager::route_takes_addresses(route.destination);
  });
  Outcome out;
  for (const NetworkSubnet& network : facts.subnets) {
    if (out.findings.size() == kMaxRouteFindings) break;
    std::optional<diagnose::Finding> found = judge_hidden(host, network, facts);
    if (!found) found = judge_subnet(host, network, routes);
    if (found) out.findings.push_back(std::move(*found));
  }
  judge_pools(host, facts, routes, out);
  out.detail = out.findings.empty() ? "no route conflicts with a network" : "routes overlap";
  return out;
}

}  // namespace shoal::diagnose::host_check
