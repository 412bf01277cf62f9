#include "worker/host/hostnet/host_engine.h"

#include <fcntl.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/system_ports.h"
#include "vxlan/filter/filter.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/errno_error.h"
#include "vxlan/plan/plan.h"
#include "vxlan/plan/plan_host.h"
#include "worker/host/hostnet/host_bridges.h"
#include "worker/host/hostnet/lent_link.h"
#include "worker/kernel/plumb.h"

namespace shoal::worker {
namespace {

bool needs_forwarding(const vxlan::DesiredHostNetwork& network, Family family) {
  return !network.rules.internal &&
         std::any_of(network.addresses.begin(), network.addresses.end(),
                     [&](const Prefix& address) { return address.ip.family() == family; });
}

}  // namespace

HostEngine::HostEngine(const HostPlaneOptions& options, vxlan::NamespaceFd host,
                       vxlan::NetlinkSocket socket, vxlan::NetlinkSocket remover, UniqueFd probe,
                       vxlan::NetlinkMonitor monitor, WatchSet watches)
    : options_(options),
      host_(std::move(host)),
      socket_(std::move(socket)),
      remover_(std::move(remover)),
      probe_(std::move(probe)),
      monitor_(std::move(monitor)),
      watches_(std::move(watches)),
      forwarding_v4_(options.run_dir, Family::kV4, options.may_forward),
      forwarding_v6_(options.run_dir, Family::kV6, options.may_forward) {}

Result<std::unique_ptr<HostEngine>> HostEngine::open(const HostPlaneOptions& options) {
  SHOAL_TRY(make_directories(options.run_dir));
  vxlan::NamespaceFd host =
      SHOAL_TRY(options.host_namespace.empty() ? vxlan::NamespaceFd::open_own()
                                               : vxlan::NamespaceFd::open(options.host_namespace));
  vxlan::NetlinkSocket socket = SHOAL_TRY(vxlan::NetlinkSocket::open(host));
  vxlan::NetlinkSocket remover = SHOAL_TRY(vxlan::NetlinkSocket::open(host));
  UniqueFd probe;
  SHOAL_TRY(vxlan::run_in_namespace(host, [&]() -> Status {
    probe = UniqueFd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return probe.valid() ? ok_status() : vxlan::errno_error(errno, "open a socket");
  }));
  vxlan::NetlinkMonitor monitor = SHOAL_TRY(
      vxlan::NetlinkMonitor::open(host, {RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR,
                                         RTNLGRP_IPV4_RULE, RTNLGRP_IPV6_RULE}));
  WatchSet watches = SHOAL_TRY(WatchSet::make());
  std::unique_ptr<HostEngine> engine(new HostEngine(options, std::move(host), std::move(socket),
                                                    std::move(remover), std::move(probe),
                                                    std::move(monitor), std::move(watches)));
  engine->token_ = SHOAL_TRY(engine->watches_.add(engine->monitor_.fd()));
  SHOAL_TRY(vxlan::run_in_namespace(engine->host_, [&]() -> Status {
    Result<vxlan::NetlinkMonitor> rules = vxlan::NetlinkMonitor::open_rules_here();
    if (rules.ok()) engine->rules_.emplace(std::move(*rules));
    engine->ipv6_conf_ = UniqueFd(::open("/proc/sys/net/ipv6/conf", O_PATH | O_CLOEXEC));
    return ok_status();
  }));
  if (engine->rules_) {
    engine->rules_token_ = SHOAL_TRY(engine->watches_.add(engine->rules_->fd()));
  }
  return engine;
}

HostSight::HostSight(vxlan::NamespaceState state) : state_(std::move(state)) {
  for (const vxlan::Link& link : state_.links) links_.emplace(link.name, &link);
}

vxlan::NamespaceState HostSight::port(const std::string& name) const {
  vxlan::NamespaceState out;
  const auto found = links_.find(name);
  if (found != links_.end()) out.links.push_back(*found->second);
  return out;
}

void HostEngine::set_state(HostState state) {
  note_changes(state_ ? state_->endpoints : HostEndpoints(), state.endpoints);
  if (state_ && state_->networks != state.networks) {
    note_new_networks(*state_->networks, *state.networks);
  }
  state_ = std::move(state);
  bridge_guard_.set_state(*state_, touched_);
  policy_.set_state(*state_, touched_);
  host_links_.set_state(*state_, touched_);
  port_rules_.stand_by(
      std::ranges::any_of(*state_->networks, [](const auto& network) { return !network.parent; }));
  for (const EndpointId& id : touched_) {
    const HostEndpoint* const endpoint = state_->endpoint(id);
    PublishedPorts ports;
    if (endpoint != nullptr) ports = {endpoint->desired.port.bridge, endpoint->ports};
    // The sysctls of the host's bridge are not Shoal's.
    if (!ports.forwards.empty() && host_bridge_of(*state_, endpoint->desired) != nullptr) {
      ports.bridge.clear();
    }
    port_rules_.want(id, std::move(ports));
    filter_ports(id, endpoint);
    open_ports_.erase(id);
    if (endpoint != nullptr && !endpoint->open.empty()) open_ports_.emplace(id, endpoint->open);
  }
  endpoints_.review_gone([this](const EndpointId& id) -> const NamespaceRef* {
    const HostEndpoint* const endpoint = state_->endpoint(id);
    return endpoint == nullptr ? nullptr : &endpoint->space;
  });
}

void HostEngine::note_changes(const HostEndpoints& before, const HostEndpoints& after) {
  auto old = before.begin();
  auto now = after.begin();
  while (old != before.end() || now != after.end()) {
    if (old != before.end() && now != after.end() && *old == *now) {
      ++old;
      ++now;
    } else if (now == after.end() ||
               (old != before.end() && (*old)->desired.id < (*now)->desired.id)) {
      touched_.insert((*old++)->desired.id);
    } else {
      if (old != before.end() && (*old)->desired.id == (*now)->desired.id) ++old;
      touched_.insert((*now++)->desired.id);
    }
  }
}

void HostEngine::note_new_networks(const HostNetworks& before, const HostNetworks& after) {
  std::set<NetworkId> known;
  for (const auto& network : before) known.insert(network.network);
  for (const auto& network : after) {
    if (!known.contains(network.network)) new_networks_.insert(network.network);
  }
}

HostPass HostEngine::pass(Look how, bool repairing) {
  const Instant start = SystemClock().now();
  const bool everywhere = how == Look::kEverywhere;
  HostPass result;
  if (!state_) return result;
  log_.begin(repairing);
  notice_gone(everywhere);
  if (!repairing) endpoints_.add_gone_to(result.endpoint_errors);
  take_out_departed(result);
  forget_undesired();
  // What keeps networks apart stands before they do.
  const bool changed =
      applied_ == nullptr || (applied_ != state_->networks && *applied_ != *state_->networks);
  const HostLinks::Changes changes = take_changes(how);
  if (everywhere || changed || changes.routing) {
    decide_forwarding(result);
    const Status routed = policy_routing_.review(host_, socket_, *state_->networks);
    if (!routed.ok()) result.problems.push_back(routed.error());
  }
  extend_spoof_check(how, result);
  extend_policy(how, result);
  pass_rules(result);
  watch_firewalls(how);
  const std::optional<HostSight> sight = pass_networks(changed || changes.networks, result);
  pass_ports(everywhere || sight.has_value(), result);
  pass_endpoints(how, sight ? &*sight : nullptr, result);
  if (result.interrupted) return result;
  bridge_guard_.prune();
  if (const Status pruned = policy_.filter().prune(); !pruned) {
    result.problems.push_back(pruned.error());
  }
  if (repairing) endpoints_.remove_gone_from(result.endpoint_errors);
  result.gone = endpoints_.gone_ids();
  result.elapsed = SystemClock().now() - start;
  return result;
}

HostLinks::Changes HostEngine::take_changes(Look how) {
  if (how == Look::kBelieve) return {};
  bool starts_round = false;
  if (how == Look::kEverywhere) {
    const auto slice = scan_.next(endpoints_.all());
    for (const EndpointId& id : slice.keys) endpoints_.stir(id);
    starts_round = slice.starts_round;
    if (starts_round) {
      check_generation();
    } else {
      host_links_.note_period();
    }
  }
  HostLinks::Changes changes = host_links_.take_changes(socket_);
  for (const EndpointId& id : changes.ports) endpoints_.stir(id);
  changes.networks = changes.networks || starts_round;
  return changes;
}

void HostEngine::pass_endpoints(Look how, const HostSight* seen, HostPass& result) {
  bool subnets_changed = false;
  for (const EndpointId& id : work_of(how, seen)) {
    const HostEndpoint& wanted = *state_->endpoint(id);
    if (is_settled(wanted, how, seen)) {
      result.attached[id] = {endpoints_.find(id)->ifname, mtu_of(wanted.desired)};
      touched_.erase(id);
    } else if (log_.repairing() && hurried_ && hurried_()) {
      result.interrupted = true;
      break;
    } else {
      endpoints_.settle(id);
      touched_.insert(id);
      const Status attached = pass_endpoint(wanted, seen, result);
      if (attached.ok()) {
        touched_.erase(id);
      } else {
        result.endpoint_errors.emplace(id, attached.error());
      }
    }
    if (EndpointHandle* const handle = endpoints_.find(id)) {
      subnets_changed |= policy_routing_.review_endpoint(wanted, handle->socket);
    }
  }
  if (subnets_changed) pass_rules(result);
}

std::set<EndpointId> HostEngine::work_of(Look how, const HostSight* seen) {
  std::set<EndpointId> work;
  const auto add = [&](const EndpointId& id) {
    if (!endpoints_.gone().contains(id) && state_->endpoint(id) != nullptr) work.insert(id);
  };
  for (const EndpointId& id : touched_) add(id);
  if (how != Look::kBelieve) {
    for (const EndpointId& id : endpoints_.stirred()) add(id);
  }
  if (seen == nullptr) return work;
  for (const auto& endpoint : state_->endpoints) {
    const EndpointId& id = endpoint->desired.id;
    // Its own namespace tells by itself; here is the other side.
    const EndpointHandle* const handle = std::as_const(endpoints_).find(id);
    if (handle != nullptr && handle->port == seen->port(vxlan::outer_link(endpoint->desired))) {
      continue;
    }
    add(id);
    // If this pass is interrupted, the next one has no dump that would show the difference.
    endpoints_.stir(id);
  }
  return work;
}

bool HostEngine::is_settled(const HostEndpoint& wanted, Look how, const HostSight* seen) const {
  const EndpointId& id = wanted.desired.id;
  const EndpointHandle* const handle = endpoints_.find(id);
  if (handle == nullptr) return false;
  if (how != Look::kBelieve && endpoints_.stirred().contains(id)) return false;
  return handle->applied == wanted.desired && handle->dns_port == wanted.dns_port &&
         (seen == nullptr || handle->port == seen->port(vxlan::outer_link(wanted.desired)));
}

Status HostEngine::run(const vxlan::Plan& plan, const vxlan::Places& places,
                       const std::string& where, HostPass& result) {
  if (plan.empty()) return ok_status();
  result.ops += plan.size();
  log_.add(where, plan);
  return vxlan::apply(plan, places);
}

// The way to the ingress network (worker/service/ingress/passage.h), which nobody tells this plane
// of.
bool HostEngine::leads_ingress() const {
  ifreq request{};
  vxlan::kIngressLink.copy(request.ifr_name, sizeof request.ifr_name - 1);
  return ioctl(probe_.get(), SIOCGIFINDEX, &request) == 0;
}

bool HostEngine::note_foreign_bridges(const vxlan::NamespaceState& seen) {
  std::set<std::string> names;
  for (const vxlan::Link& link : seen.links) {
    if (link.kind == vxlan::LinkKind::kBridge && !vxlan::carries_mark(link)) {
      names.insert(link.name);
    }
  }
  // Ours stay so when somebody takes their mark off.
  for (const auto& network : *state_->networks) {
    if (!vxlan::is_host_bridge(network)) names.erase(network.bridge.name);
  }
  return std::exchange(foreign_bridges_, names) != names;
}

void HostEngine::decide_forwarding(HostPass& result) {
  if (!foreign_bridges_) {
    const Result<vxlan::NamespaceState> seen = vxlan::dump_marked(socket_);
    note_foreign_bridges(seen ? *seen : vxlan::NamespaceState());
  }
  const bool ingress = leads_ingress();
  for (auto* forwarding : {&forwarding_v4_, &forwarding_v6_}) {
    const Family family = forwarding == &forwarding_v4_ ? Family::kV4 : Family::kV6;
    const bool needed = ingress || std::any_of(state_->networks->begin(), state_->networks->end(),
                                               [&](const auto& network) {
                                                 return needs_forwarding(network, family);
                                               });
    const Status decided = forwarding->decide(host_, needed, *foreign_bridges_);
    if (!decided.ok()) result.problems.push_back(decided.error().wrap("IP forwarding"));
  }
}

void HostEngine::pass_rules(HostPass& result) {
  const auto apply = [&]() -> Status {
    for (auto* forwarding : {&forwarding_v4_, &forwarding_v6_}) {
      SHOAL_TRY(forwarding->turn_off(host_));
    }
    SHOAL_TRY(ensure_table(result));
    for (auto* forwarding : {&forwarding_v4_, &forwarding_v6_}) {
      SHOAL_TRY(forwarding->turn_on(host_));
    }
    return ok_status();
  };
  const Status done = apply();
  if (!done.ok()) result.problems.push_back(done.error());
}

Status HostEngine::ensure_table(HostPass& result) {
  vxlan::HostTable wanted;
  for (const auto& network : *state_->networks) {
    if (!network.parent && !vxlan::is_host_bridge(network)) wanted.bridges.push_back(network.rules);
  }
  wanted.guests = guest_addresses(*state_);
  for (const auto& [id, open] : open_ports_) {
    wanted.open.insert(wanted.open.end(), open.begin(), open.end());
  }
  wanted.accepted = options_.accepted;
  wanted.replies = policy_routing_.table(*state_);
  wanted.guard_v4 = forwarding_v4_.is_ours();
  wanted.guard_v6 = forwarding_v6_.is_ours();
  wanted.routing_mesh = leads_ingress();
  for (const Forwarding* each : {&forwarding_v4_, &forwarding_v6_}) {
    if (!each->is_ours() || !foreign_bridges_) continue;
    wanted.foreign_bridges = *foreign_bridges_;
    wanted.runtime_bridges.insert(each->dependants().begin(), each->dependants().end());
  }
  using enum TableKeeper::Change;
  const TableKeeper::Change change = SHOAL_TRY(table_.apply(host_, std::move(wanted), table_due_));
  table_due_ = false;
  // To follow the ingress or others' bridges is no repair, and nothing to warn of.
  if (change == kRepaired || (change == kWritten && !log_.repairing())) ++result.ops;
  return ok_status();
}

void HostEngine::pass_ports(bool bridges_too, HostPass& result) {
  const Result<size_t> applied =
      filtered_.around([&] { return port_rules_.apply(host_, ports_due_, bridges_too); });
  if (applied.ok()) {
    result.ops += *applied;
    ports_due_ = false;
    return;
  }
  result.problems.push_back(applied.error());
  for (const auto& [id, before] : port_rules_.pending()) {
    if (state_->endpoint(id) != nullptr) result.endpoint_errors.emplace(id, applied.error());
  }
}

std::optional<HostSight> HostEngine::pass_networks(bool look, HostPass& result) {
  if (!look) return {};
  applied_.reset();
  Result<vxlan::NamespaceState> seen = vxlan::dump_marked(socket_);
  if (!seen) {
    result.problems.push_back(seen.error());
    return {};
  }
  if (note_foreign_bridges(*seen)) {
    decide_forwarding(result);
    pass_rules(result);
  }
  std::vector<std::string> listening;
  for (const vxlan::Link& link : seen->links) {
    if (link.inet6 && link.inet6->accept_ra && !vxlan::carries_mark(link))
      listening.push_back(link.name);
  }
  if (const Status kept = forwarding_v6_.keep_routers_of(host_, std::move(listening)); !kept) {
    result.problems.push_back(kept.error());
  }
  std::set<std::string> kept;
  for (const auto& network : *state_->networks) {
    kept.insert(network.parent ? network.parent->name : network.bridge.name);
    if (network.parent && network.parent->shim) kept.insert(network.parent->shim->name);
    // The kernel removes eth0.100.200 with eth0.100.
    if (network.parent) kept.insert(network.parent->base);
  }
  for (const auto& endpoint : state_->endpoints) {
    kept.insert(vxlan::port_name(endpoint->desired.id));
  }
  const size_t ops_before = result.ops;
  Status done = run(vxlan::plan_host_leftovers(kept, *seen), places(), "host", result);
  if (!done.ok()) result.problems.push_back(done.error());
  for (const auto& network : *state_->networks) {
    const Result<vxlan::Plan> plan = plan_network(network, *seen);
    done = plan.ok() ? run(*plan, places(), "network " + network.network.str(), result)
                     : Status(plan.error());
    if (!done.ok()) result.network_errors.emplace(network.network, done.error());
    // Networks share what they are upon: the next finds what this one made.
    if (!network.parent || !plan.ok() || plan->empty()) continue;
    if (Result<vxlan::NamespaceState> now = vxlan::dump_marked(socket_)) seen = std::move(now);
  }
  new_networks_.clear();
  host_links_.remember(*seen, result.ops > ops_before);
  if (result.network_errors.empty()) applied_ = state_->networks;
  return HostSight(std::move(*seen));
}

Result<vxlan::Plan> HostEngine::plan_network(const vxlan::DesiredHostNetwork& network,
                                             const vxlan::NamespaceState& seen) const {
  if (!network.parent) return vxlan::plan_host_network(network, seen);
  const bool is_new = new_networks_.contains(network.network);
  return vxlan::plan_host_parent(network, seen, is_new ? vxlan::Trial::kYes : vxlan::Trial::kNo);
}

Result<vxlan::NamespaceState> HostEngine::outer(const std::string& name, const HostSight* seen) {
  if (seen != nullptr) return seen->port(name);
  vxlan::NamespaceState state;
  Result<vxlan::Link> link = vxlan::get_link(socket_, name);
  if (link.ok()) {
    state.links.push_back(std::move(*link));
  } else if (link.error().code != ErrorClass::kNotFound) {
    return link.error();
  }
  return state;
}

// Of endpoints that have their parent's, which may change.
uint32_t HostEngine::mtu_of(const vxlan::DesiredEndpoint& wanted) {
  if (wanted.mtu != 0 || !wanted.lent.empty()) return wanted.mtu;
  const Result<vxlan::Link> parent = vxlan::get_link(socket_, vxlan::outer_link(wanted));
  return parent.ok() ? parent->mtu : 0;
}

Status HostEngine::pass_endpoint(const HostEndpoint& wanted, const HostSight* seen,
                                 HostPass& result) {
  const EndpointId& id = wanted.desired.id;
  // The kernel lowers a link's MTU with its parent's, which is no change by the workload. Such a
  // parent can also break the network, so this comes first.
  if (EndpointHandle* const held = endpoints_.find(id); held != nullptr && wanted.desired.parent) {
    const vxlan::NamespaceState parent = SHOAL_TRY(outer(wanted.desired.parent->name, seen));
    for (const vxlan::Link& link : parent.links) held->mtu = std::min(held->mtu, link.mtu);
  }
  if (!wanted.policy.text.empty()) SHOAL_TRY(enforced_);
  const auto broken = result.network_errors.find(wanted.desired.network);
  if (broken != result.network_errors.end()) return broken->second;
  Result<EndpointHandle*> ensured = endpoints_.ensure(id, wanted.space, host_.identity());
  if (!ensured) {
    if (ensured.error().code == ErrorClass::kNotFound) report_gone(id, ensured.error().message);
    return ensured.error();
  }
  EndpointHandle& handle = **ensured;
  const bool bare = wanted.desired.ifname == vxlan::kLoopbackName;
  const bool in_host = handle.opened.fd.identity() == host_.identity();
  if (!bare && in_host) {
    return invalid_argument(
        "cannot attach the host's own network namespace: the endpoint needs a separate one");
  }
  handle.applied.reset();
  handle.port.reset();
  if (!wanted.desired.lent.empty()) SHOAL_TRY(bring_lent(wanted.desired, socket_, handle));
  vxlan::NamespaceState port = SHOAL_TRY(outer(vxlan::outer_link(wanted.desired), seen));
  const std::string where = "endpoint " + id.str();
  std::optional<vxlan::Link> host_bridge;
  if (const auto* const network = host_bridge_of(*state_, wanted.desired)) {
    host_bridge = SHOAL_TRY(vxlan::get_link(socket_, network->bridge.name));
  }
  const Plumbing plumbing{places(),
                          [&](const vxlan::Plan& plan, const vxlan::Places& all) {
                            return run(host_bridge ? keeping_mac_of(*host_bridge, plan) : plan, all,
                                       where, result);
                          },
                          true, in_host ? "" : options_.run_dir};
  vxlan::DesiredEndpoint effective = bridge_guard_.effective(wanted.desired);
  // A bridge takes the lowest MTU of its ports.
  if (host_bridge) effective.mtu = host_bridge->mtu;
  const bool changed = bare ? SHOAL_TRY(raise_loopback(id, plumbing, handle))
                            : SHOAL_TRY(plumb(effective, port, plumbing, handle));
  if (wanted.dns_port != 0) dns_.settle(handle.opened.fd.identity());
  if (SHOAL_TRY(lead_dns(wanted.dns_port, log_.repairing(), handle))) {
    ++result.ops;
    log_.add(where, "redirect DNS");
  }
  handle.applied = wanted.desired;
  if (!changed) handle.port = std::move(port);
  result.attached[id] = {handle.ifname, mtu_of(wanted.desired)};
  if (!wanted.desired.lent.empty()) result.plugin_macs[id] = lent_mac(handle);
  return ok_status();
}

}  // namespace shoal::worker
