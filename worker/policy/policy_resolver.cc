#include "worker/policy/policy_resolver.h"

#include <algorithm>
#include <vector>

namespace shoal::worker {

WorkloadPolicyPtr standalone_policy(const manager::EndpointSpec& spec) {
  if (spec.policy.empty()) return nullptr;
  return std::make_shared<const WorkloadPolicy>(
      WorkloadPolicy{{}, spec.name, {}, spec.policy, policy::parse_policy_or_deny(spec.policy)});
}

void PolicyResolver::restore(const Assignments& cache) {
  apply(cache);
  for (const ServiceView& view : cache.departed_services) {
    if (knows(view.id)) continue;
    put_service(std::make_shared<const ServiceView>(view));
    departed_.insert(view.id);
  }
}

bool PolicyResolver::follow(const Assignments& update) {
  bool changed = apply(update);
  if (update.complete && !std::exchange(confirmed_, true)) {
    changed = inbound_stale_ = true;
    // These are about to be removed. Their rules must last until then, even if the cache was lost.
    for (const auto& [id, local] : locals_) {
      const bool listed = catalogue_.endpoints().contains(id) || guarded_.contains(id);
      if (local.restored && !listed) unknown_.insert(id);
    }
  }
  return (confirmed_ && drop_departed()) || changed;
}

void PolicyResolver::add_to(Catalogue::Content& cache) const {
  for (const auto& [network, index] : identities_) {
    for (const auto& [id, identity] : index.all()) cache.identities.push_back(identity);
  }
  for (const ServiceId& id : departed_) cache.departed_services.push_back(services_.at(id).view);
}

bool PolicyResolver::apply(const Assignments& update) {
  // A network may have been unknown, and turn out to be the ingress network.
  for (const manager::Network& network : update.networks) mark_stale(network.id);
  follow_identities(update);
  const bool changed = follow_services(update);
  for (const manager::Endpoint& endpoint : update.endpoints) {
    if (locals_.contains(endpoint.id)) bind(endpoint);
  }
  if (update.complete || !update.removed_networks.empty()) {
    std::erase_if(identities_, [this](const auto& each) {
      return each.second.all().empty() && !catalogue_.networks().contains(each.first);
    });
  }
  return changed;
}

void PolicyResolver::follow_identities(const Assignments& update) {
  std::set<EndpointId> listed;
  if (update.complete || !update.reset_identities.empty()) {
    for (const EndpointIdentity& identity : update.identities) listed.insert(identity.id);
  }
  for (auto& [network, index] : identities_) {
    std::vector<IdentityPtr> removed;
    if (update.complete || std::ranges::count(update.reset_identities, network) != 0) {
      for (const auto& [id, identity] : index.all()) {
        if (!listed.contains(id)) removed.push_back(identity);
      }
    }
    for (const EndpointId& id : update.removed_identities) {
      const auto known = index.all().find(id);
      if (known != index.all().end()) removed.push_back(known->second);
    }
    for (const IdentityPtr& each : removed) {
      if (index.all().contains(each->id)) edit_rules(*each, false);
      index.remove(each->id, view_of(each->service));
    }
  }
  for (const EndpointIdentity& identity : update.identities) {
    IdentityIndex& index = identities_[identity.network];
    const auto known = index.all().find(identity.id);
    const IdentityPtr before = known == index.all().end() ? nullptr : known->second;
    if (!index.put(identity)) continue;
    if (before) edit_rules(*before, false);
    edit_rules(identity, true);
  }
}

void PolicyResolver::edit_rules(const EndpointIdentity& identity, bool added) {
  for (auto& [key, resolved] : resolved_) {
    if (key.second == identity.network && resolved.rules.change(identity, added)) {
      resolved.edited = inbound_stale_ = true;
    }
  }
}

bool PolicyResolver::follow_services(const Assignments& update) {
  const auto& current = catalogue_.services();
  std::vector<ServiceId> removed = update.removed_services;
  if (update.lists_all_shared()) {
    for (const auto& [id, service] : services_) removed.push_back(id);
  }
  for (const ServiceId& id : removed) {
    const auto known = services_.find(id);
    if (known == services_.end() || current.contains(id)) continue;
    if (known->second.view->policy.empty() && !has_identities(id)) {
      services_.erase(known);
      departed_.erase(id);
      name_changed(id);
    } else if (departed_.insert(id).second) {
      ServiceView view = *known->second.view;
      view.backends.clear();
      known->second.view = std::make_shared<const ServiceView>(std::move(view));
    }
  }
  bool changed = false;
  for (const ServiceView& view : update.services) {
    departed_.erase(view.id);
    changed = put_service(current.at(view.id)) || changed;
  }
  if (changed || (!unknown_.empty() && (update.complete || !update.services.empty()))) {
    for (const auto& [id, local] : locals_) bind_task(id, local);
  }
  return changed;
}

// Most updates of a service change only its backends.
bool PolicyResolver::put_service(ServicePtr view) {
  Service& service = services_[view->id];
  const ServicePtr before = std::exchange(service.view, std::move(view));
  const ServiceView& after = *service.view;
  const bool renamed = !before || before->name != after.name || before->stack != after.stack;
  if (renamed) name_changed(after.id);
  if (after.policy.empty() && (!before || before->policy.empty())) return false;
  if (!renamed && before->policy == after.policy && before->ports == after.ports) return false;
  service.policy = nullptr;
  return true;
}

bool PolicyResolver::drop_departed() {
  if (departed_.empty()) return false;
  std::set<ServiceId> running;
  for (const auto& [id, assigned] : catalogue_.tasks()) {
    if (!assigned.task.is_over()) running.insert(assigned.task.service_id);
  }
  bool had_policy = false;
  for (const ServiceId& id : std::set(departed_)) {
    if (running.contains(id) || has_identities(id)) continue;
    had_policy = had_policy || !view_of(id)->policy.empty();
    services_.erase(id);
    departed_.erase(id);
    name_changed(id);
  }
  return had_policy;
}

bool PolicyResolver::has_identities(const ServiceId& service) const {
  return std::ranges::any_of(
      identities_, [&](const auto& each) { return !each.second.of_service(service).empty(); });
}

// Any name can change what a rule in a stack means.
void PolicyResolver::name_changed(const ServiceId& service) {
  if (!index_) return;
  index_->remove(service);
  if (const ServiceView* const view = view_of(service))
    index_->add(service, view->name, view->stack);
  for (const auto& [key, resolved] : resolved_) mark_stale(key.second);
}

void PolicyResolver::add_local(const manager::Endpoint& endpoint, bool restored) {
  if (!locals_.try_emplace(endpoint.id, Local{endpoint.network_id, {}, restored}).second) return;
  const auto assigned = catalogue_.endpoints().find(endpoint.id);
  bind(assigned == catalogue_.endpoints().end() ? endpoint : assigned->second);
}

void PolicyResolver::remove_local(const EndpointId& id) {
  locals_.erase(id);
  if (guarded_.erase(id) + unknown_.erase(id) != 0) inbound_stale_ = true;
}

void PolicyResolver::bind(const manager::Endpoint& endpoint) {
  Local& local = locals_.at(endpoint.id);
  local.service = endpoint.service_id;
  if (local.service.empty()) {
    return set_policy(endpoint.id, local.network, standalone_policy(endpoint.spec));
  }
  if (!knows(local.service) && !guarded_.contains(endpoint.id)) {
    inbound_stale_ = unknown_.insert(endpoint.id).second || inbound_stale_;
  }
  bind_task(endpoint.id, local);
}

// A task whose service is no longer known keeps the policy that it has.
void PolicyResolver::bind_task(const EndpointId& id, const Local& local) {
  if (knows(local.service)) set_policy(id, local.network, of_service(local.service));
}

void PolicyResolver::set_policy(const EndpointId& id, const NetworkId& network,
                                WorkloadPolicyPtr policy) {
  if (unknown_.erase(id) != 0) inbound_stale_ = true;
  const auto known = guarded_.find(id);
  if (policy == (known == guarded_.end() ? nullptr : known->second.policy)) return;
  inbound_stale_ = true;
  if (policy == nullptr) {
    guarded_.erase(known);
  } else {
    guarded_[id] = {network, std::move(policy)};
  }
}

void PolicyResolver::mark_stale(const NetworkId& network) {
  if (resolved_.empty()) return;
  stale_networks_.insert(network);
  inbound_stale_ = true;
}

WorkloadPolicyPtr PolicyResolver::of_service(const ServiceId& service) {
  const auto known = services_.find(service);
  if (known == services_.end()) return nullptr;
  const ServiceView& view = *known->second.view;
  if (known->second.policy == nullptr && !view.policy.empty()) {
    known->second.policy = std::make_shared<const WorkloadPolicy>(WorkloadPolicy{
        view.id, view.name, view.stack, view.policy, policy::parse_policy_or_deny(view.policy)});
  }
  return known->second.policy;
}

const ServiceView* PolicyResolver::view_of(const ServiceId& service) const {
  const auto known = services_.find(service);
  return known == services_.end() ? nullptr : known->second.view.get();
}

const policy::ServiceIndex& PolicyResolver::service_index() {
  if (index_) return *index_;
  policy::ServiceIndex& index = index_.emplace();
  for (const auto& [id, each] : services_) index.add(id, each.view->name, each.view->stack);
  return index;
}

std::optional<NamedPeer> PolicyResolver::with_names(const NamedPeer* peer) const {
  if (peer == nullptr) return std::nullopt;
  NamedPeer out = *peer;
  if (const ServiceView* const view = view_of(peer->identity->service)) {
    out.service_name = view->name;
    out.stack = view->stack;
  }
  return out;
}

std::optional<NamedPeer> PolicyResolver::peer(const NetworkId& network, const Mac& mac) const {
  const auto index = identities_.find(network);
  return with_names(index == identities_.end() ? nullptr : index->second.find(mac));
}

std::optional<NamedPeer> PolicyResolver::peer(const NetworkId& network, const Ip& address) const {
  const auto index = identities_.find(network);
  return with_names(index == identities_.end() ? nullptr : index->second.find(address));
}

const EndpointPolicies& PolicyResolver::inbound() {
  if (!std::exchange(inbound_stale_, false)) return inbound_;
  auto before = std::exchange(resolved_, {});
  inbound_ = {{}, confirmed_};
  for (const auto& [id, endpoint] : guarded_) {
    const auto [entry, is_new] = resolved_.try_emplace({endpoint.policy, endpoint.network});
    Resolved& resolved = entry->second;
    if (is_new) {
      const auto known = before.find(entry->first);
      if (known != before.end()) resolved = std::move(known->second);
      if (known == before.end() || stale_networks_.contains(endpoint.network)) {
        resolved.rules = resolve(endpoint);
        resolved.edited = true;
      }
    }
    if (std::exchange(resolved.edited, false)) publish(endpoint, resolved);
    if (resolved.policy != nullptr) inbound_.by_endpoint.emplace(id, resolved.policy);
  }
  for (const EndpointId& id : unknown_) inbound_.by_endpoint.emplace(id, nullptr);
  stale_networks_.clear();
  return inbound_;
}

bool PolicyResolver::is_ingress(const NetworkId& network) const {
  const auto known = catalogue_.networks().find(network);
  return known != catalogue_.networks().end() && known->second->spec.ingress;
}

InboundRules PolicyResolver::resolve(const Guarded& endpoint) {
  const WorkloadPolicy& workload = *endpoint.policy;
  InboundRules rules;
  if (!workload.rules.in) return rules;
  const IdentityIndex& identities = identities_[endpoint.network];
  rules.allow_peers(*workload.rules.in, workload.service, service_index(), identities);
  const ServiceView* const view = view_of(workload.service);
  if (is_ingress(endpoint.network) && view != nullptr) {
    rules.allow_routing_mesh(view->ports, identities);
  }
  return rules;
}

// The pointer stays the same while the policy is still right.
void PolicyResolver::publish(const Guarded& endpoint, Resolved& resolved) const {
  const policy::Policy& rules = endpoint.policy->rules;
  vxlan::EndpointPolicy next{.audit = rules.audit,
                             .restricted = rules.in.has_value(),
                             .rules = resolved.rules.resolved(),
                             .replies_only = rules.out.has_value()};
  // The host's namespace records what arrives through the routing mesh.
  if (!next.restricted && !next.replies_only && (is_ingress(endpoint.network) || !next.audit)) {
    resolved.policy = nullptr;
  } else if (resolved.policy == nullptr || *resolved.policy != next) {
    resolved.policy = std::make_shared<const vxlan::EndpointPolicy>(std::move(next));
  }
}

}  // namespace shoal::worker
