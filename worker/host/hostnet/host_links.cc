#include "worker/host/hostnet/host_links.h"

#include <utility>

#include "vxlan/filter/ingress_table.h"
#include "vxlan/netlink/dump.h"

namespace shoal::worker {

void HostLinks::set_state(const HostState& state, const std::set<EndpointId>& changed) {
  for (const EndpointId& id : changed) {
    if (state.endpoint(id) == nullptr) {
      ports_.erase(vxlan::port_name(id));
    } else {
      ports_.insert_or_assign(vxlan::port_name(id), id);
    }
  }
  if (std::exchange(networks_, state.networks) == state.networks) return;
  named_ = {std::string(vxlan::kIngressLink)};
  for (const vxlan::DesiredHostNetwork& network : *state.networks) {
    named_.insert(network.bridge.name);
    if (network.parent) named_.insert({network.parent->name, network.parent->base});
  }
}

void HostLinks::note(const vxlan::Notifications& notifications) {
  using enum vxlan::Notification::Kind;
  if (notifications.lost) changes_.networks = changes_.routing = true;
  for (const vxlan::Notification& each : notifications.all) {
    if (each.kind != kLink) changes_.routing = true;
    if (each.kind == kAddress) notified_[each.index] = true;
    if (each.kind != kLink) continue;
    const auto port = ports_.find(each.name);
    if (port != ports_.end()) changes_.ports.insert(port->second);
    if (port == ports_.end() || known_.contains(each.index)) notified_.try_emplace(each.index);
  }
}

void HostLinks::note_period() {
  const auto slice = scan_.next(marked_);
  for (const int index : slice.keys) notified_.try_emplace(index);
}

HostLinks::Changes HostLinks::take_changes(vxlan::NetlinkSocket& socket) {
  for (const auto& [index, address_changed] : std::exchange(notified_, {})) {
    // The dump that follows shows the rest.
    if (!changes_.networks) check(socket, index, address_changed);
  }
  changes_.routing = changes_.routing || changes_.networks;
  return std::exchange(changes_, {});
}

bool HostLinks::matters(const vxlan::Link& link) const {
  if (is_port(link.name)) return false;
  return link.kind == vxlan::LinkKind::kBridge || link.parent || vxlan::carries_mark(link) ||
         named_.contains(link.name);
}

void HostLinks::check(vxlan::NetlinkSocket& socket, int index, bool address_changed) {
  const auto known = known_.find(index);
  Result<vxlan::Link> link = vxlan::get_link(socket, index);
  if (!link) {
    changes_.networks = known != known_.end() || link.error().code != ErrorClass::kNotFound;
    return;
  }
  if (const auto port = ports_.find(link->name); port != ports_.end()) {
    changes_.ports.insert(port->second);
  }
  if (known == known_.end()) {
    changes_.networks = matters(*link);
    return;
  }
  const bool marked = marked_.contains(index);
  // A bridge gains and loses its carrier with its only port, and no plan depends on that.
  link->running = known->second.link.running;
  changes_.networks = *link != known->second.link || (marked && address_changed);
  if (changes_.networks || !marked || !link->parent) return;
  const Result<std::vector<vxlan::Route>> routes = vxlan::dump_link_routes(socket, *link);
  changes_.networks = !routes || *routes != known->second.routes;
}

void HostLinks::remember(const vxlan::NamespaceState& seen, bool outdated) {
  changes_.networks = changes_.networks || outdated;
  known_.clear();
  marked_.clear();
  for (const vxlan::Link& link : seen.links) {
    if (!matters(link)) continue;
    Known& known = known_[link.index] = {link, {}};
    if (vxlan::carries_mark(link)) marked_.insert(link.index);
    for (const vxlan::Route& route : seen.routes) {
      if (route.link == link.name) known.routes.push_back(route);
    }
  }
}

}  // namespace shoal::worker
