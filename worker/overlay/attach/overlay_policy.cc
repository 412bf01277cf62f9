#include "worker/overlay/attach/overlay_policy.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/list_changes.h"
#include "vxlan/netlink/open_flows.h"
#include "worker/kernel/namespace_check.h"
#include "worker/overlay/reconcile/revocation.h"

namespace shoal::worker {
namespace {

constexpr char kPolicyLog[] = "policy";

bool is_revoked_flow(const vxlan::MapElement& element) {
  return element.map == vxlan::kRevokedFlows.v4 || element.map == vxlan::kRevokedFlows.v6;
}

bool forbids_more(const PolicyElements::PortElements& before,
                  const PolicyElements::PortElements& after) {
  const auto any_forbids = [](const auto& elements, bool added) {
    return std::ranges::any_of(elements, [added](const vxlan::MapElement* element) {
      return vxlan::can_forbid(*element, added);
    });
  };
  const auto changes = list_changes(before, after);
  return any_forbids(changes.removed, false) || any_forbids(changes.added, true);
}

// Returns nothing if the workload has exited, or its runtime has not named its namespace yet.
Result<std::optional<vxlan::NamespaceFd>> open_workload(const LocalEndpoint& endpoint) {
  std::optional<vxlan::NamespaceFd> none;
  if (endpoint.space.is_host()) return none;
  Result<OpenedNamespace> opened = open_namespace(endpoint.space);
  if (opened) return std::optional(std::move(opened->fd));
  if (opened.error().code == ErrorClass::kNotFound) return none;
  return opened.error();
}

}  // namespace

bool OverlayPolicy::covers(const EndpointId& id) const {
  return kernel_.intact() && kernel_.held().contains(vxlan::port_name(id));
}

Result<OverlayPolicy::Change> OverlayPolicy::ensure(const OverlayModel& model,
                                                    const OverlayWork& work,
                                                    const WorkerState& state,
                                                    const vxlan::NamespaceFd& space,
                                                    bool periodic) {
  if (!adopted_) {
    const Result<bool> read = kernel_.refresh(space, true);
    const auto is_here = [&](const auto& entry) { return model.locals().contains(entry.first); };
    // A kernel without nftables has no table, and needs none while no policy is used.
    if (!read && std::ranges::none_of(state.policies.by_endpoint, is_here)) return Change::kNone;
    SHOAL_TRY(read);
    adopt();
  }
  follow(model, work, state);
  if (ports_.empty() && unwritten_.empty()) return Change::kNone;
  std::set<std::string> surveyed;
  for (const auto& [name, port] : ports_) {
    if (port.needs_survey || (periodic && !port.revoked.empty())) surveyed.insert(name);
  }
  if (!periodic && unwritten_.empty() && surveyed.empty() && kernel_.known()) return Change::kNone;
  Change change = unwritten_.empty() ? Change::kNone : Change::kWritten;
  const bool believed = kernel_.known();
  if (SHOAL_TRY(kernel_.refresh(space, periodic))) {
    if (believed) change = Change::kRepaired;
    for (const auto& [name, elements] : kernel_.held()) unwritten_.insert(name);
    for (auto& [name, port] : ports_) {
      unwritten_.insert(name);
      surveyed.insert(name);
      port.needs_survey = true;
    }
  }
  SHOAL_TRY(write(model));
  SHOAL_TRY(survey(model, surveyed));
  return change;
}

void OverlayPolicy::adopt() {
  adopted_ = true;
  for (const auto& [name, elements] : kernel_.held()) {
    Port& port = ports_[name];
    for (const vxlan::MapElement& element : elements) {
      (is_revoked_flow(element) ? port.revoked : port.elements).push_back(element);
    }
    if (!kernel_.intact()) unwritten_.insert(name);
  }
  if (ports_.empty()) kernel_.close();
}

void OverlayPolicy::follow(const OverlayModel& model, const OverlayWork& work,
                           const WorkerState& state) {
  const EndpointPolicies& policies = state.policies;
  if (policies.by_endpoint.empty() && ports_.empty()) return;
  std::vector<vxlan::HeldAddress> floating;
  for (const FloatingAddress& held : state.floating) {
    if (held.network != model.devices().network) continue;
    floating.push_back({held.endpoint_mac, held.address});
  }
  const std::vector<Prefix> nearby = nearby_prefixes(model.settings().network);
  const bool addresses_changed = floating != floating_ || nearby != nearby_;
  floating_ = std::move(floating);
  nearby_ = nearby;
  for (const auto& [id, local] : model.locals()) {
    if (!local.desired) continue;
    const std::string name = vxlan::port_name(id);
    const auto port = ports_.find(name);
    const auto entry = policies.by_endpoint.find(id);
    if (port != ports_.end()) port->second.endpoint = id;
    if (entry == policies.by_endpoint.end()) {
      if (policies.confirmed && ports_.erase(name) > 0) unwritten_.insert(name);
    } else if (entry->second &&
               (policies.confirmed || port == ports_.end() || port->second.policy)) {
      const bool has_port = local.spec.established || work.entries.contains(id);
      set_policy(id, has_port, entry->second, addresses_changed);
    }
  }
}

void OverlayPolicy::set_policy(const EndpointId& id, bool has_port,
                               std::shared_ptr<const vxlan::EndpointPolicy> policy,
                               bool addresses_changed) {
  const std::string name = vxlan::port_name(id);
  const auto [found, added] = ports_.try_emplace(name, Port{.endpoint = id});
  Port& port = found->second;
  const auto before = std::exchange(port.policy, std::move(policy));
  if (before && !addresses_changed && (before == port.policy || *before == *port.policy)) return;
  PolicyElements::PortElements elements = port.elements;
  if (addresses_changed || !port.peers.edit(*port.policy, floating_, elements)) {
    elements = vxlan::policy_elements(name, *port.policy, floating_, nearby_, &port.peers);
  }
  // An earlier process may have exited between a change and its survey.
  if (added ? has_port
            : !before || !port.revoked.empty() || forbids_more(port.elements, elements)) {
    port.needs_survey = true;
  }
  if (elements == port.elements) return;
  port.elements = std::move(elements);
  unwritten_.insert(name);
}

Status OverlayPolicy::prune(const OverlayModel& model) {
  const size_t removed = std::erase_if(ports_, [&](const auto& port) {
    if (model.endpoint_at(port.first) != nullptr) return false;
    unwritten_.insert(port.first);
    return true;
  });
  // After a failure, the next call of ensure() reads the kernel and writes everything.
  if (removed == 0 || !kernel_.intact()) return ok_status();
  return write(model);
}

Status OverlayPolicy::write(const OverlayModel& model) {
  if (unwritten_.empty()) return ok_status();
  PolicyElements::ByPort wanted;
  PolicyElements::Elements timed;
  for (const std::string& name : unwritten_) {
    PolicyElements::PortElements& elements = wanted[name];
    const auto found = ports_.find(name);
    if (found == ports_.end()) continue;
    const Port& port = found->second;
    elements = port.elements;
    for (const vxlan::MapElement& flow : port.revoked) elements.insert_sorted(flow);
    if (port.needs_survey && !(kernel_.intact() && kernel_.held().contains(name))) {
      std::ranges::move(earlier_flows(model, name), std::back_inserter(timed));
    }
  }
  SHOAL_TRY(kernel_.write(std::move(wanted), timed));
  unwritten_.clear();
  return ok_status();
}

// A failure here costs at most the replies that are on their way, and must not delay the rules.
PolicyElements::Elements OverlayPolicy::earlier_flows(const OverlayModel& model,
                                                      const std::string& name) const {
  PolicyElements::Elements out;
  const auto local = model.locals().find(ports_.at(name).endpoint);
  if (local == model.locals().end()) return out;
  const auto workload = open_workload(local->second.spec);
  if (!workload || !*workload) return out;
  if (const auto ports = vxlan::list_udp_server_ports(**workload)) {
    for (const uint16_t port : *ports) out.push_back(vxlan::settling_element(name, port));
  }
  auto flows = vxlan::list_open_flows(**workload);
  if (!flows) return out;
  for (const vxlan::OpenFlow& flow :
       flows_through(local->second.spec, model.settings().network, floating_, *std::move(flows))) {
    if (flow.protocol == vxlan::nft::kTcp) continue;
    const auto& sets = flow.inbound ? vxlan::kAcceptedFlows : vxlan::kStartedFlows;
    out.push_back(vxlan::flow_element(sets, name, flow));
  }
  return out;
}

Status OverlayPolicy::survey(const OverlayModel& model, const std::set<std::string>& names) {
  if (names.empty()) return ok_status();
  std::map<std::string, std::vector<vxlan::OpenFlow>> datagrams;
  for (const std::string_view set : {vxlan::kAcceptedFlows.v4, vxlan::kAcceptedFlows.v6}) {
    // These are the clients of the routing mesh, which may be very many.
    if (model.settings().network.ingress) break;
    for (const vxlan::MapElement& element : SHOAL_TRY(kernel_.list(set))) {
      const auto flow = vxlan::parse_flow_key(element.key);
      if (flow) datagrams[vxlan::port_in_key(element.key)].push_back(*flow);
    }
  }
  ErrorList errors;
  for (const std::string& name : names) {
    const Status done = revoke(model, name, std::move(datagrams[name]));
    if (!done) errors.add(done.error());
  }
  if (!errors.empty()) return errors.join();
  return ok_status();
}

Status OverlayPolicy::revoke(const OverlayModel& model, const std::string& name,
                             std::vector<vxlan::OpenFlow> flows) {
  Port& port = ports_.at(name);
  const auto local = model.locals().find(port.endpoint);
  if (!port.policy || local == model.locals().end()) {
    port.needs_survey = false;
    return ok_status();
  }
  const LocalEndpoint& endpoint = local->second.spec;
  const bool drops = !port.policy->audit && (port.policy->restricted || port.policy->replies_only);
  const auto workload = drops ? SHOAL_TRY(open_workload(endpoint)) : std::nullopt;
  if (workload) {
    std::vector<vxlan::OpenFlow> open = SHOAL_TRY(vxlan::list_open_flows(*workload));
    std::erase_if(open, [](const auto& flow) { return flow.protocol != vxlan::nft::kTcp; });
    std::ranges::move(flows_through(endpoint, model.settings().network, floating_, std::move(open)),
                      std::back_inserter(flows));
  }
  flows = forbidden_flows(*port.policy, floating_, nearby_, std::move(flows));
  std::set<vxlan::MapElement> elements;
  for (const vxlan::OpenFlow& flow : flows) {
    elements.insert(vxlan::flow_element(vxlan::kRevokedFlows, name, flow));
  }
  const bool more = !std::ranges::includes(port.revoked, elements);
  if (!std::ranges::equal(port.revoked, elements)) {
    port.revoked = PolicyElements::Elements(elements.begin(), elements.end());
    unwritten_.insert(name);
    SHOAL_TRY(write(model));
  }
  if (more) {
    log::info(kPolicyLog, "ended flows that the policy forbids endpoint={} name={} flows={}",
              endpoint.id.str(), endpoint.name, elements.size());
  }
  if (workload && !flows.empty() && (more || port.needs_survey)) {
    // The rules block these connections in any case, so their sockets would time out.
    const Status aborted = vxlan::abort_connections(*workload, flows);
    if (!aborted) log::debug(kPolicyLog, "cannot abort sockets error={}", aborted.error().message);
  }
  port.needs_survey = false;
  return ok_status();
}

}  // namespace shoal::worker
