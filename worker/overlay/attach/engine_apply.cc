// Engine: one overlay and one endpoint at a time.
#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "vxlan/netlink/announce.h"
#include "vxlan/netlink/dump.h"
#include "worker/kernel/plumb.h"
#include "worker/overlay/attach/engine.h"
#include "worker/overlay/attach/link_removal.h"

namespace shoal::worker {
namespace {

constexpr const char* kComponent = "data_plane";
// More new neighbours at once are a start or a join, where nobody knows an old MAC; announcing them
// would be a burst of broadcasts at every port.
constexpr size_t kMostAnnounced = 256;

// Adds the link to `seen` if it exists.
Status see_link(vxlan::NetlinkSocket& socket, const std::string& name,
                vxlan::NamespaceState& seen) {
  Result<vxlan::Link> link = vxlan::get_link(socket, name);
  if (!link) return link.error().code == ErrorClass::kNotFound ? ok_status() : Status(link.error());
  seen.links.push_back(*std::move(link));
  return ok_status();
}

// Returns the endpoint's port, and the entry that the port is believed to have.
Result<vxlan::NamespaceState> see_port(vxlan::NetlinkSocket& socket, const OverlayWork& work,
                                       const EndpointId& id) {
  vxlan::NamespaceState seen;
  SHOAL_TRY(see_link(socket, vxlan::port_name(id), seen));
  const auto entry = work.entries.find(id);
  if (entry != work.entries.end()) seen.fdb.push_back({vxlan::port_name(id), entry->second, {}});
  return seen;
}

// A handed-over interface is reported under its name in the host's namespace.
AttachedInterface settled_interface(const OverlayHandle& overlay, const EndpointSet& endpoints,
                                    const vxlan::DesiredEndpoint& wanted) {
  if (overlay.handovers.contains(wanted.id)) return {vxlan::handover_name(wanted.id), wanted.mtu};
  return {endpoints.find(wanted.id)->ifname, wanted.mtu};
}

void tell(const Status& sent) {
  if (!sent.ok())
    log::debug(kComponent, "cannot announce an address error={}", sent.error().message);
}

}  // namespace

Status Engine::run(const vxlan::Plan& plan, const vxlan::Places& places, const std::string& where,
                   PassResult& result) {
  if (plan.empty()) return ok_status();
  result.ops += plan.size();
  log_.add(where, plan);
  if (places.overlay != nullptr) remove_links_together(*places.overlay, plan);
  return vxlan::apply(plan, places);
}

Result<OverlayHandle*> Engine::ensure_overlay(const NetworkId& network) {
  const std::string path = path_of(network);
  const auto found = overlays_.find(network);
  if (found == overlays_.end()) {
    OverlayHandle handle = SHOAL_TRY(OverlayHandle::open(path));
    handle.token = SHOAL_TRY(watches_.add(handle.monitor.fd()));
    overlay_tokens_.emplace(handle.token, network);
    return &overlays_.emplace(network, std::move(handle)).first->second;
  }
  // Somebody unmounted the file: the namespace lives as long as we hold it, and is put back there.
  const auto there = vxlan::identify(path);
  if (!there.ok() || *there != found->second.space.identity()) {
    log::info(kComponent, "remounting an overlay's network namespace network={} path={}",
              network.str(), path);
    SHOAL_TRY(vxlan::delete_namespace(path));
    SHOAL_TRY(vxlan::persist_namespace(found->second.space, path));
  }
  return &found->second;
}

bool Engine::is_settled(const vxlan::DesiredEndpoint& wanted) const {
  const EndpointHandle* const handle = endpoints_.find(wanted.id);
  const LocalEndpoint& local = models_.locals().at(wanted.id);
  const bool served = handle != nullptr && handle->dns_port == local.dns_port;
  if (!local.handed_over) return served && handle->applied == wanted;
  const auto overlay = overlays_.find(wanted.network);
  if (overlay == overlays_.end()) return false;
  const auto& handovers = overlay->second.handovers;
  const auto handover = handovers.find(wanted.id);
  return handover != handovers.end() && handover->second.applied == wanted &&
         handover->second.space == local.space && (served || local.space.is_host());
}

void Engine::tell_attaching(PassResult& result) const {
  for (const EndpointId& id : models_.attaching()) {
    const LocalEndpoint& local = models_.locals().at(id);
    const OverlayModel* const model = models_.find_used(local.network);
    const auto overlay = overlays_.find(local.network);
    if (model == nullptr || overlay == overlays_.end() || result.endpoint_errors.contains(id)) {
      continue;
    }
    const vxlan::DesiredEndpoint* const wanted = model->endpoint(id);
    if (local.gate) {
      // The ingress plane creates its interface, and needs only the overlay.
      result.attached[id] = {local.ifname, model->settings().mtu};
    } else if (wanted != nullptr && is_settled(*wanted)) {
      result.attached[id] = settled_interface(overlay->second, endpoints_, *wanted);
    }
  }
}

bool Engine::pass_overlays(Look look, const Prepared& encrypted, PassResult& result) {
  bool dropped = false;
  for (auto& [network, model] : models_.all()) {
    if (!model.used()) {
      model.take_changes();
      continue;
    }
    const auto [entry, added] = work_.try_emplace(network);
    OverlayWork& work = entry->second;
    const auto held = overlays_.find(network);
    if (added) {
      guards_.set_members(model);
      for (const auto& [id, local] : model.locals()) work.due.insert(id);
      if (held != overlays_.end()) held->second.applied.reset();
    }
    const OverlayModel::Changes changes = take_changes(model, work);
    if (held != overlays_.end()) keep_policies(model, work, held->second, look, result);
    const OverlayNetwork& spec = model.settings().network;
    const std::string& obstacle = model.settings().obstacle;
    if (!obstacle.empty()) result.network_errors.emplace(network, unavailable(obstacle));
    const Status able = encrypted.of(transport_of(spec));
    Status done = spec.standby ? encrypted.of(*spec.standby) : ok_status();
    if (!able.ok()) {
      done = refuse_overlay(network, able.error(), result);
    } else if (done.ok()) {
      done = pass_overlay(model, work, changes, look, result);
    }
    if (done.ok()) continue;
    // The next attempt dumps the namespace, and so needs neither the changes nor the notifications.
    if (const auto failed = overlays_.find(network); failed != overlays_.end()) {
      failed->second.applied.reset();
    }
    work.rescan = false;
    work.links.clear();
    work.leaving.clear();
    work.due.merge(std::exchange(work.stirred, {}));
    // A transport that only stands by must not take the overlay down.
    if (able.ok() && spec.standby) {
      models_.drop_standby(spec, done.error());
      dropped = true;
      continue;
    }
    const bool is_new = result.network_errors.insert_or_assign(network, done.error()).second;
    if (is_new || !obstacle.empty()) result.problems.push_back(done.error());
    for (const auto& [id, local] : model.locals()) result.endpoint_errors.emplace(id, done.error());
  }
  return dropped;
}

OverlayModel::Changes Engine::take_changes(OverlayModel& model, OverlayWork& work) {
  const NetworkId& network = model.devices().network;
  OverlayModel::Changes changes = model.take_changes();
  guards_.change_members(network, changes.guarded);
  for (const EndpointId& id : changes.endpoints) {
    if (const vxlan::DesiredEndpoint* const wanted = model.endpoint(id)) {
      if (!is_settled(*wanted) || !work.entries.contains(id)) work.due.insert(id);
      continue;
    }
    const LocalEndpoint* const local = models_.local(id);
    work.due.erase(id);
    work.entries.erase(id);
    if (local == nullptr || !local->gate) {
      work.leaving.insert(id);
      continue;
    }
    for (const Prefix& address : local->addresses) work.needs_announcement(address.ip, model);
  }
  return changes;
}

Status Engine::refuse_overlay(const NetworkId& network, const Error& why, PassResult& result) {
  const auto space = vxlan::NamespaceFd::open(path_of(network));
  if (!space) return why;
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(*space));
  const vxlan::NamespaceState seen{.links = SHOAL_TRY(vxlan::dump_links(socket))};
  SHOAL_TRY(run(vxlan::plan_remove_clear(seen), {.overlay = &socket}, "network " + network.str(),
                result));
  return why;
}

Status Engine::pass_overlay(const OverlayModel& model, OverlayWork& work,
                            const OverlayModel::Changes& changes, Look look, PassResult& result) {
  const NetworkId& network = model.devices().network;
  const auto held = overlays_.find(network);
  const bool unchanged = held != overlays_.end() && held->second.applied == model.devices() &&
                         changes.fdb.empty() && changes.neighs.empty() && changes.guarded.empty() &&
                         !changes.tunnel && !changes.edits_tunnel() && work.due.empty() &&
                         work.leaving.empty();
  if (unchanged && (look == Look::kBelieve || (look == Look::kStirred && !work.is_stirred()))) {
    return ok_status();
  }
  const std::string where = "network " + network.str();
  const bool is_new = held == overlays_.end();
  const Result<OverlayHandle*> ensured = ensure_overlay(network);
  if (!ensured) return ensured.error().wrap(where);
  if (is_new) keep_policies(model, work, **ensured, look, result);
  const Visit visit{model, work, **ensured, look, result};
  if (guards_.extend(model, visit.overlay.space, look == Look::kEverywhere)) {
    ++result.ops;
    log_.add(where, "restore the spoof check and the rate limit");
  }
  const Status done = pass_devices(visit, changes);
  if (!done.ok()) return done.error().wrap(where);
  if (complete_) {
    const Status pruned = policies_[network].prune(model);
    if (!pruned.ok()) result.problems.push_back(pruned.error().wrap(where));
  }
  pass_endpoints(visit);
  // After the next change of the model, these notifications would look like drift.
  work.note(visit.overlay.monitor.read(), model);
  return ok_status();
}

void Engine::keep_policies(const OverlayModel& model, OverlayWork& work,
                           const OverlayHandle& overlay, Look look, PassResult& result) {
  const std::string where = "network " + model.devices().network.str();
  const auto change = policies_[model.devices().network].ensure(model, work, state(), overlay.space,
                                                                look == Look::kEverywhere);
  if (!change) {
    result.problems.push_back(change.error().wrap("cannot enforce network policy").wrap(where));
    for (const auto& [id, policy] : state().policies.by_endpoint) {
      if (model.endpoint(id) != nullptr) work.due.insert(id);
    }
  } else if (*change != OverlayPolicy::Change::kNone) {
    ++result.ops;
    if (*change == OverlayPolicy::Change::kRepaired) log_.add(where, "restore the network policy");
  }
}

Status Engine::check_policy(const Visit& visit, const EndpointId& id) {
  const auto entry = state().policies.by_endpoint.find(id);
  if (entry == state().policies.by_endpoint.end()) return ok_status();
  const bool covered = policies_[visit.network()].covers(id);
  if (covered && !guards_.is_failing(visit.network())) return ok_status();
  const Result<vxlan::Link> port = vxlan::get_link(visit.overlay.socket, vxlan::port_name(id));
  const bool attached = port.ok() && models_.locals().at(id).established;
  if (!entry->second) {
    return attached ? ok_status() : unavailable("the endpoint's network policy is not known yet");
  }
  if (attached && (covered || entry->second->audit)) return ok_status();
  if (port.ok() && port->up) {
    const vxlan::SetLink down{.name = port->name, .index = port->index, .up = false};
    SHOAL_TRY(run({{vxlan::Place::kOverlay, down}}, {.overlay = &visit.overlay.socket},
                  "endpoint " + id.str(), visit.result));
  }
  return unavailable(
      "cannot install the endpoint's network policy, so its interface stays down: `shoal status` "
      "shows the kernel's error");
}

Status Engine::pass_devices(const Visit& visit, const OverlayModel::Changes& changes) {
  const OverlayModel& model = visit.model;
  OverlayHandle& overlay = visit.overlay;
  const bool tunnel = accepts(model.settings().network, PathTransport::kTunnel);
  // Until the state is complete, the kernel has entries that the model lacks. Only a dump shows
  // whether one of them has the address of a new endpoint.
  bool scan = overlay.applied != model.devices() || (!complete_ && !changes.endpoints.empty());
  if (!scan && visit.look != Look::kBelieve) {
    scan = visit.work.rescan || (!visit.work.links.empty() && SHOAL_TRY(check_links(visit)));
  }
  vxlan::Plan plan;
  if (scan) {
    // It may have been encrypted.
    if (!tunnel) tunnel_end_.release(overlay.space.identity());
    checked_.insert(visit.network());
    const vxlan::NamespaceState seen = SHOAL_TRY(vxlan::dump_overlay(overlay.socket));
    visit.work.note(seen, model);
    plan = vxlan::plan_overlay(model.whole(), seen, vxlan::Prune{complete_});
  } else {
    plan = SHOAL_TRY(plan_changes(visit, changes));
  }
  visit.work.leaving.clear();
  const vxlan::Places places{.host = &host_socket_,
                             .overlay = &overlay.socket,
                             .overlay_space = &overlay.space,
                             .make_tunnel = [&](const vxlan::Link&) {
                               return tunnel_end_.make_device(model.tunnel(), overlay.space);
                             }};
  SHOAL_TRY(run(plan, places, visit.where(), visit.result));
  if (tunnel && (scan || changes.tunnel || visit.look == Look::kEverywhere)) {
    SHOAL_TRY(tunnel_end_.carry(model.tunnel(), overlay.space));
  } else if (tunnel && changes.edits_tunnel()) {
    SHOAL_TRY(tunnel_end_.change(model.tunnel(), overlay.space, changes.tunnel_peers,
                                 changes.tunnel_hosts));
  }
  if (scan) overlay.applied = model.devices();
  announce_remote(plan, visit);
  return ok_status();
}

Result<bool> Engine::check_links(const Visit& visit) {
  checked_.insert(visit.network());
  std::set<std::string> names = std::exchange(visit.work.links, {});
  for (const vxlan::Link& link : visit.model.devices().space.links) names.insert(link.name);
  vxlan::NamespaceState seen;
  for (const std::string& name : names) SHOAL_TRY(see_link(visit.overlay.socket, name, seen));
  return !vxlan::plan_overlay(visit.model.devices(), seen, vxlan::Prune{complete_}).empty();
}

// The planner sees only the devices, and the entries and ports that changed.
Result<vxlan::Plan> Engine::plan_changes(const Visit& visit,
                                         const OverlayModel::Changes& changes) const {
  vxlan::DesiredOverlay wanted = visit.model.devices();
  vxlan::NamespaceState believed = wanted.space;
  wanted.space.fdb = changes.fdb.added;
  wanted.space.neighs = changes.neighs.added;
  believed.fdb = changes.fdb.removed;
  believed.neighs = changes.neighs.removed;
  std::set<std::string> ports;
  for (const EndpointId& id : visit.work.leaving) ports.insert(vxlan::port_name(id));
  for (const auto* entries : {&changes.fdb.added, &changes.fdb.removed}) {
    for (const vxlan::Fdb& fdb : *entries) {
      if (fdb.link.starts_with(vxlan::kPortPrefix)) ports.insert(fdb.link);
    }
  }
  for (const std::string& port : ports) {
    SHOAL_TRY(see_link(visit.overlay.socket, port, believed));
    const vxlan::DesiredEndpoint* const endpoint = visit.model.endpoint_at(port);
    if (endpoint != nullptr) wanted.endpoints.push_back(*endpoint);
  }
  return vxlan::plan_overlay(wanted, believed, vxlan::Prune{complete_});
}

void Engine::pass_endpoints(const Visit& visit) {
  OverlayWork& work = visit.work;
  std::set<EndpointId> ids = work.due;
  if (visit.look != Look::kBelieve) ids.insert(work.stirred.begin(), work.stirred.end());
  for (const EndpointId& id : ids) {
    if (log_.repairing() && hurried_ && hurried_()) {
      visit.result.interrupted = true;
      return;
    }
    work.due.erase(id);
    work.stirred.erase(id);
    const vxlan::DesiredEndpoint* const wanted = visit.model.endpoint(id);
    if (wanted == nullptr) continue;
    touched_.insert(id);
    Status attached = check_policy(visit, id);
    if (attached.ok()) {
      attached = models_.locals().at(id).handed_over ? pass_handed_over(visit, *wanted)
                                                     : pass_endpoint(visit, *wanted);
    }
    if (!attached.ok()) visit.result.endpoint_errors.emplace(id, attached.error());
    if (!attached.ok() || !is_settled(*wanted)) {
      work.due.insert(id);
      continue;
    }
    // The entry of an earlier MAC must go.
    Mac& entry = work.entries.try_emplace(id, wanted->mac).first->second;
    if (std::exchange(entry, wanted->mac) != wanted->mac) work.rescan = true;
  }
}

// An IP may have been another endpoint's a moment ago. Nothing depends on an announcement: one that
// is not sent costs the time until neighbour entries age.
void Engine::announce_remote(const vxlan::Plan& plan, const Visit& visit) {
  OverlayHandle& overlay = visit.overlay;
  std::vector<const vxlan::Neigh*> fresh;
  for (const vxlan::Op& op : plan) {
    const auto* const put = std::get_if<vxlan::PutNeigh>(&op.action);
    if (put == nullptr || !visit.work.needs_announcement(put->neigh.ip, visit.model)) continue;
    fresh.push_back(&put->neigh);
  }
  if (fresh.empty() || fresh.size() > kMostAnnounced) return;
  const auto bridge = vxlan::get_link(overlay.socket, std::string(vxlan::kBridgeName));
  if (!bridge.ok()) return;
  for (const vxlan::Neigh* neigh : fresh) {
    tell(vxlan::announce(overlay.announcer, bridge->index, neigh->ip, neigh->mac));
  }
}

Result<EndpointHandle*> Engine::open_endpoint(const LocalEndpoint& local) {
  Result<EndpointHandle*> ensured = endpoints_.ensure(local.id, local.space);
  if (!ensured) {
    if (ensured.error().code == ErrorClass::kNotFound) {
      report_gone({{local.id, ensured.error().message}});
    }
    return ensured.error();
  }
  if ((*ensured)->opened.fd.identity() == host_.identity()) {
    return invalid_argument(
        "cannot attach the host's own network namespace: the endpoint needs a separate one");
  }
  return ensured;
}

Plumbing Engine::plumbing_of(const Visit& visit, const vxlan::DesiredEndpoint& wanted) {
  OverlayHandle& overlay = visit.overlay;
  bool announce = false;
  for (const Prefix& address : wanted.addresses) {
    announce |= visit.work.needs_announcement(address.ip, visit.model);
  }
  return {{.host = &host_socket_, .overlay = &overlay.socket, .overlay_space = &overlay.space},
          [this, &wanted, &visit](const vxlan::Plan& plan, const vxlan::Places& places) {
            return run(plan, places, "endpoint " + wanted.id.str(), visit.result);
          },
          announce,
          options_.run_dir};
}

Status Engine::pass_handed_over(const Visit& visit, const vxlan::DesiredEndpoint& wanted) {
  const LocalEndpoint& local = models_.locals().at(wanted.id);
  OverlayHandle& overlay = visit.overlay;
  const vxlan::NamespaceState port = SHOAL_TRY(see_port(overlay.socket, visit.work, wanted.id));
  const bool known = overlay.handovers.contains(wanted.id);
  // The runtime would never move a second pair into the container.
  if (port.links.empty() && (known || local.established)) {
    const std::string reason = "the interface that was handed to the runtime no longer exists";
    report_gone({{wanted.id, reason}});
    return not_found(reason);
  }
  // The container's process may start at any moment, so its DNS rules come first.
  EndpointHandle* handle = nullptr;
  Status served = ok_status();
  if (!local.space.is_host()) {
    handle = SHOAL_TRY(open_endpoint(local));
    served = pass_dns(local, *handle, visit.look, visit.result);
  }
  Handover created;
  Handover& handover = known ? overlay.handovers.at(wanted.id) : created;
  SHOAL_TRY(plumb_handed_over(wanted, port, plumbing_of(visit, wanted), host_, handle, handover));
  handover.space = local.space;
  if (!known) overlay.handovers.emplace(wanted.id, std::move(created));
  SHOAL_TRY(served);
  visit.result.attached[wanted.id] = settled_interface(overlay, endpoints_, wanted);
  return ok_status();
}

Status Engine::pass_endpoint(const Visit& visit, const vxlan::DesiredEndpoint& wanted) {
  const LocalEndpoint& local = models_.locals().at(wanted.id);
  EndpointHandle& handle = *SHOAL_TRY(open_endpoint(local));
  handle.applied.reset();
  const vxlan::NamespaceState port =
      SHOAL_TRY(see_port(visit.overlay.socket, visit.work, wanted.id));
  SHOAL_TRY(plumb(wanted, port, plumbing_of(visit, wanted), handle));
  SHOAL_TRY(pass_dns(local, handle, visit.look, visit.result));
  handle.applied = wanted;
  visit.result.attached[wanted.id] = {handle.ifname, wanted.mtu};
  return ok_status();
}

Status Engine::pass_dns(const LocalEndpoint& endpoint, EndpointHandle& handle, Look look,
                        PassResult& result) {
  if (!SHOAL_TRY(lead_dns(endpoint.dns_port, look != Look::kBelieve, handle))) return ok_status();
  ++result.ops;
  if (endpoint.dns_port != 0) {
    log_.add("endpoint " + endpoint.id.str(),
             "redirect DNS to port " + std::to_string(endpoint.dns_port));
  }
  return ok_status();
}

}  // namespace shoal::worker
