#include "worker/kernel/plumb.h"

#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/check.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/announce.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/wait.h"
#include "vxlan/plan/plan.h"
#include "vxlan/plan/plan_handover.h"
#include "worker/kernel/provided_file.h"

namespace shoal::worker {
namespace {

// What the endpoint's interface is called once the plan is done.
std::string interface_name(const vxlan::Plan& plan, const vxlan::ObservedEndpoint& observed,
                           const std::string& alias) {
  for (const vxlan::Op& op : plan) {
    const auto* const change = std::get_if<vxlan::SetLink>(&op.action);
    if (op.place != vxlan::Place::kEndpoint || change == nullptr) continue;
    if (change->rename) return *change->rename;
    if (change->alias == alias) return change->name;
  }
  const vxlan::Link* const inside = observed.inside.find_alias(alias);
  SHOAL_CHECK(inside != nullptr, "a plan that renames nothing keeps an interface");
  return inside->name;
}

// From the endpoint itself: its own kernel would complain of hearing another use its address.
// Nothing depends on it: one that is not sent costs the time until neighbour entries age.
void announce_own(const vxlan::DesiredEndpoint& endpoint, EndpointHandle& handle) {
  const auto inside = vxlan::get_link(handle.socket, handle.ifname);
  if (!inside.ok()) return;
  if (!handle.announcer.valid()) {
    const Status opened = vxlan::run_in_namespace(handle.opened.fd, [&]() -> Status {
      handle.announcer = SHOAL_TRY(vxlan::open_announcer_here());
      return ok_status();
    });
    if (!opened.ok()) {
      return log::debug("data_plane", "cannot announce an address error={}",
                        opened.error().message);
    }
  }
  for (const Prefix& address : endpoint.addresses) {
    const Status sent = vxlan::announce(handle.announcer, inside->index, address.ip, inside->mac);
    if (!sent.ok())
      log::debug("data_plane", "cannot announce an address error={}", sent.error().message);
  }
}

// Appends other programs' routes to `destinations`, on any interface. A route with a higher metric
// than any of ours is a fallback, and replaces nothing.
Status dump_foreign_routes(vxlan::NetlinkSocket& socket, Family family,
                           const std::set<Prefix>& destinations,
                           std::vector<vxlan::Route>& routes) {
  rtmsg header{};
  header.rtm_family = family == Family::kV4 ? AF_INET : AF_INET6;
  header.rtm_table = RT_TABLE_MAIN;
  vxlan::Message message(RTM_GETROUTE, 0, header);
  const Ip any = family == Family::kV4 ? Ip() : Ip::v6({});
  const size_t before = routes.size();
  return socket.dump(
      message, "list routes",
      [&](const nlmsghdr* part) {
        if (part->nlmsg_type != RTM_NEWROUTE) return;
        const auto& route = *static_cast<const rtmsg*>(nlmsg_data(part));
        const auto attributes = vxlan::Attributes::of<rtmsg>(part);
        const Prefix destination{attributes.ip(RTA_DST).value_or(any), route.rtm_dst_len};
        const uint32_t metric = attributes.number<uint32_t>(RTA_PRIORITY).value_or(0);
        // A workload may copy our protocol from the output of `ip route`.
        const bool copied = route.rtm_dst_len == 0 && metric != vxlan::kGatewayMetric;
        if (route.rtm_table != RT_TABLE_MAIN || route.rtm_family != header.rtm_family ||
            (route.rtm_protocol == vxlan::kRouteProtocol && !copied) ||
            metric > vxlan::kGatewayMetric || !destinations.contains(destination)) {
          return;
        }
        routes.push_back({.destination = destination, .ours = false});
      },
      [&] { routes.resize(before); });
}

// The routing table may be large, so it is read only if `plan` adds a route to an existing
// interface. Returns whether `inside` gained routes, in which case the plan is outdated.
Result<bool> find_replacements(const vxlan::Plan& plan, vxlan::NetlinkSocket& socket,
                               vxlan::NamespaceState& inside) {
  std::map<Family, std::set<Prefix>> missing;
  for (const vxlan::Op& op : plan) {
    if (std::holds_alternative<vxlan::CreateVethPair>(op.action) ||
        std::holds_alternative<vxlan::CreateChild>(op.action)) {
      return false;
    }
    const auto* const put = std::get_if<vxlan::PutRoute>(&op.action);
    if (put != nullptr) missing[put->route.destination.ip.family()].insert(put->route.destination);
  }
  const size_t before = inside.routes.size();
  for (const auto& [family, destinations] : missing) {
    SHOAL_TRY(dump_foreign_routes(socket, family, destinations, inside.routes));
  }
  return inside.routes.size() > before;
}

// Dumps the namespace, and notes which routes of the endpoint the workload has removed.
Result<vxlan::NamespaceState> review_inside(vxlan::NetlinkSocket& socket, const EndpointId& id,
                                            const std::string& alias, vxlan::Provided& provided) {
  vxlan::NamespaceState inside = SHOAL_TRY(vxlan::dump_inside(socket, alias));
  vxlan::Provided trial = provided;
  trial.review(id, inside);
  if (trial.done == provided.done) return inside;
  // The link may have been deleted between the dump of the links and that of its routes.
  inside = SHOAL_TRY(vxlan::dump_inside(socket, alias));
  provided.review(id, inside);
  return inside;
}

// Before the default route moves to this endpoint, the workload must still have it.
Status review_default_routes(const vxlan::DesiredEndpoint& wanted, vxlan::NetlinkSocket& socket,
                             vxlan::Provided& provided) {
  if (wanted.gateways.empty()) return ok_status();
  for (const vxlan::Provision& each : vxlan::Provisions(provided.done)) {
    const bool is_default = each.kind == vxlan::Provision::Kind::kRoute && each.prefix.length == 0;
    const bool needed =
        std::ranges::count(wanted.gateways, each.prefix.ip.family(), &Ip::family) > 0;
    if (!is_default || !needed || each.endpoint == wanted.id) continue;
    SHOAL_TRY(review_inside(socket, each.endpoint, vxlan::endpoint_alias(each.endpoint), provided));
  }
  return ok_status();
}

// Plans twice if the workload turns out to have routes of its own in place of the planned ones.
template <typename Planner>
Result<vxlan::Plan> plan_beside_own_routes(vxlan::NetlinkSocket& socket,
                                           vxlan::NamespaceState& inside, vxlan::Provided& provided,
                                           const Planner& planner) {
  vxlan::Provided before = provided;
  vxlan::Plan plan = SHOAL_TRY(planner());
  if (!SHOAL_TRY(find_replacements(plan, socket, inside))) return plan;
  provided = std::move(before);
  return planner();
}

void warn_of_restored_mac(const vxlan::DesiredEndpoint& wanted, const vxlan::Plan& plan) {
  for (const vxlan::Op& op : plan) {
    const auto* const change = std::get_if<vxlan::SetLink>(&op.action);
    if (op.place != vxlan::Place::kEndpoint || change == nullptr || !change->mac) continue;
    if (!vxlan::has_port(wanted) || wanted.port.learning) continue;
    log::warn("data_plane",
              "restored the MAC address that a workload changed, because an overlay identifies the "
              "endpoint by it; to choose the address, use --mac-address endpoint={} interface={} "
              "mac={}",
              wanted.id.str(), change->name, wanted.mac.str());
  }
}

// Returns whether the runtime has moved, renamed, raised or lowered the link since it was seen.
bool was_disturbed(vxlan::NetlinkSocket& socket, const vxlan::Link& seen) {
  const Result<vxlan::Link> now = vxlan::get_link(socket, seen.name);
  return !now.ok() || now->index != seen.index || now->up != seen.up;
}

// Looks for the container's end in the container, and then in the host. Returns whether it is in
// the container.
Result<bool> observe_handed_over(const vxlan::DesiredEndpoint& wanted, vxlan::NetlinkSocket& host,
                                 EndpointHandle* handle, vxlan::ObservedEndpoint& observed,
                                 vxlan::Provided& provided) {
  const vxlan::Link* const port = observed.overlay.find(vxlan::port_name(wanted.id));
  if (port == nullptr) return false;
  if (handle != nullptr) {
    observed.inside = SHOAL_TRY(
        review_inside(handle->socket, wanted.id, vxlan::handover_alias(wanted.id), provided));
    if (vxlan::find_handed_over(wanted, *port, observed.inside) != nullptr) return true;
    observed.inside = {};
    provided.forget(wanted.id);
  }
  Result<vxlan::Link> waiting = vxlan::get_link(host, vxlan::handover_name(wanted.id));
  if (waiting.ok()) {
    observed.inside.links.push_back(std::move(*waiting));
  } else if (waiting.error().code != ErrorClass::kNotFound) {
    return waiting.error();
  }
  return false;
}

}  // namespace

Result<bool> plumb(const vxlan::DesiredEndpoint& wanted, const vxlan::NamespaceState& seen,
                   const Plumbing& plumbing, EndpointHandle& handle) {
  const std::string alias = vxlan::endpoint_alias(wanted.id);
  vxlan::ObservedEndpoint observed;
  ProvidedFile file(plumbing.run_dir, handle.opened.ref);
  vxlan::Provided provided{file.provisions(), {}, handle.route_edits, file.process()};
  observed.inside = SHOAL_TRY(review_inside(handle.socket, wanted.id, alias, provided));
  observed.overlay = seen;
  SHOAL_TRY(review_default_routes(wanted, handle.socket, provided));
  const auto planner = [&] {
    return vxlan::plan_endpoint(wanted, observed, handle.mtu, &provided);
  };
  const vxlan::Plan plan =
      SHOAL_TRY(plan_beside_own_routes(handle.socket, observed.inside, provided, planner));
  file.store(provided.done);
  vxlan::Places places = plumbing.places;
  places.endpoint = &handle.socket;
  places.endpoint_space = &handle.opened.fd;
  // If the plan fails halfway, only the port knows which MTU was applied.
  handle.mtu = 0;
  SHOAL_TRY(plumbing.run(plan, places));
  file.add(std::move(provided.planned));
  handle.route_edits = {};
  handle.mtu = wanted.mtu;
  handle.ifname = interface_name(plan, observed, alias);
  if (plan.empty()) return false;
  warn_of_restored_mac(wanted, plan);
  // No carrier comes while the workload keeps its interface down.
  if (!SHOAL_TRY(vxlan::get_link(handle.socket, handle.ifname)).up) return true;
  const Status running = vxlan::wait_running(handle.socket, handle.ifname);
  // A parent without carrier is as a cable that is not plugged in: the endpoint has it when the
  // host has. Whether what was lent has any is its maker's business.
  if (!running.ok() && vxlan::has_port(wanted)) return running.error();
  if (vxlan::has_port(wanted)) {
    SHOAL_TRY(vxlan::wait_running(*places.overlay, vxlan::port_name(wanted.id)));
  }
  for (const vxlan::Op& op : plan) {
    const auto* const put = std::get_if<vxlan::PutAddress>(&op.action);
    if (put != nullptr) SHOAL_TRY(vxlan::wait_local(handle.socket, put->address.prefix.ip));
  }
  if (plumbing.announce) announce_own(wanted, handle);
  return true;
}

Result<bool> plumb_handed_over(const vxlan::DesiredEndpoint& wanted,
                               const vxlan::NamespaceState& seen, const Plumbing& plumbing,
                               const vxlan::NamespaceFd& host, EndpointHandle* handle,
                               Handover& handover) {
  handover.applied.reset();
  vxlan::Places places = plumbing.places;
  vxlan::ObservedEndpoint observed{.overlay = seen};
  ProvidedFile file =
      handle != nullptr ? ProvidedFile(plumbing.run_dir, handle->opened.ref) : ProvidedFile("", {});
  vxlan::Provided provided{file.provisions(), {}, {}};
  const bool in_container =
      SHOAL_TRY(observe_handed_over(wanted, *places.host, handle, observed, provided));
  places.endpoint = in_container ? &handle->socket : places.host;
  places.endpoint_space = in_container ? &handle->opened.fd : &host;
  const auto planner = [&]() -> Result<vxlan::Plan> {
    return vxlan::plan_handover(wanted, observed, in_container, handover.mtu, &provided);
  };
  const vxlan::Plan plan =
      SHOAL_TRY(plan_beside_own_routes(*places.endpoint, observed.inside, provided, planner));
  const vxlan::Link* const port = seen.find(vxlan::port_name(wanted.id));
  const vxlan::Link* const end =
      port == nullptr ? nullptr : vxlan::find_handed_over(wanted, *port, observed.inside);
  // The runtime's change causes a notification, and so another pass.
  const auto disturbed = [&] { return end != nullptr && was_disturbed(*places.endpoint, *end); };
  if (!plan.empty() && disturbed()) return false;
  const bool configured = in_container && end != nullptr && end->up;
  const bool arriving = configured && !handover.arrived;
  const bool in_transit = port != nullptr && end == nullptr;
  if (!in_transit) handover.mtu = 0;
  file.store(provided.done);
  const Status done = arriving ? vxlan::apply(plan, places) : plumbing.run(plan, places);
  if (!done.ok()) return disturbed() ? Result<bool>(true) : Result<bool>(done.error());
  file.add(std::move(provided.planned));
  if (handle != nullptr) handle->route_edits = {};
  if (!arriving) warn_of_restored_mac(wanted, plan);
  if (!in_transit) handover.mtu = wanted.mtu;
  handover.arrived = configured;
  handover.applied = wanted;
  if (configured && (arriving || !plan.empty())) {
    handle->ifname = end->name;
    if (plumbing.announce) announce_own(wanted, *handle);
  }
  return !plan.empty();
}

Result<bool> raise_loopback(const EndpointId& id, const Plumbing& plumbing,
                            EndpointHandle& handle) {
  handle.ifname = vxlan::kLoopbackName;
  ProvidedFile file(plumbing.run_dir, handle.opened.ref);
  const vxlan::Provision raised{vxlan::Provision::Kind::kEndpoint, id};
  if (file.provisions().contains(raised)) return false;
  const vxlan::Link loopback = SHOAL_TRY(vxlan::get_link(handle.socket, handle.ifname));
  vxlan::Places places = plumbing.places;
  places.endpoint = &handle.socket;
  places.endpoint_space = &handle.opened.fd;
  const vxlan::SetLink raise{.name = loopback.name, .index = loopback.index, .up = true};
  if (!loopback.up) SHOAL_TRY(plumbing.run({{vxlan::Place::kEndpoint, raise}}, places));
  file.add({raised});
  return !loopback.up;
}

void forget_provided(const std::string& run_dir, const DepartedEndpoint& departed,
                     EndpointHandle* handle) {
  const NamespaceRef& space = handle != nullptr ? handle->opened.ref : departed.space;
  ProvidedFile file(run_dir, space);
  vxlan::Provided provided{file.provisions(), {}, {}, file.process()};
  if (handle != nullptr) {
    // The workload may have removed a route since the last pass.
    provided.edits = handle->route_edits;
    const std::string alias = vxlan::endpoint_alias(departed.id);
    const auto seen = review_inside(handle->socket, departed.id, alias, provided);
    if (!seen) log::debug("data_plane", "cannot list routes error={}", seen.error().message);
  }
  provided.forget(departed.id);
  if (std::ranges::contains(provided.done, vxlan::Provision::Kind::kRemoved,
                            &vxlan::Provision::kind)) {
    const Status there = still_there(space);
    if (!there && there.error().code == ErrorClass::kNotFound) {
      vxlan::end_if_unused(provided.done, "");
    }
  }
  file.store(provided.done);
}

Result<bool> lead_dns(uint16_t port, bool look, EndpointHandle& handle) {
  if (port == 0) {
    if (handle.dns_port == 0) return false;
    SHOAL_TRY(vxlan::remove_dns_redirect(handle.opened.fd));
    handle.dns_port = 0;
    return true;
  }
  const bool due = handle.rules_changed || (look && !handle.rules_watched);
  if (handle.dns_port == port && !due) return false;
  const bool changed = SHOAL_TRY(vxlan::apply_dns_redirect(handle.opened.fd, port));
  handle.rules_changed = false;
  handle.dns_port = port;
  return changed;
}

}  // namespace shoal::worker
