// LocalNetworks and Gwbridge: the network policies of the workloads on their bridges.
#include <algorithm>
#include <utility>

#include "model/bound_port.h"
#include "worker/host/hostnet/edge_policy.h"
#include "worker/host/local/edge_flows.h"
#include "worker/host/local/local_networks.h"

namespace shoal::worker {

void LocalNetworks::follow_cluster(const Catalogue* catalogue, PolicyResolver* services) {
  const auto addresses = policies_.cluster_addresses();
  policies_.follow(catalogue, services);
  if (stopping_ || catalogue == nullptr) return;
  gwbridge_.review_policies();
  bool changed = false;
  for (const auto& [id, local] : locals()) {
    if (!local.plumbed) continue;
    const NamespaceRef& space = local.record.space;
    const EndpointTable::List workload = ports_.sandboxes.table().in_namespace(space_key(space));
    if (!policies_.change_for(local.record.endpoint.spec.policy, workload)) continue;
    update_wanted(space);
    changed = true;
  }
  if (!changed && addresses != policies_.cluster_addresses()) {
    changed = std::ranges::any_of(desired().endpoints,
                                  [](const auto& each) { return !each->policy.text.empty(); });
  }
  if (changed) refresh_kernel([](const HostPass&) {});
}

void LocalNetworks::forget_cluster() {
  policies_.forget_cluster();
  if (!stopping_) refresh_kernel([](const HostPass&) {});
}

void LocalNetworks::when_enforced(const NamespaceRef& space, const Done<void>& done) {
  const EndpointTable::List workload = ports_.sandboxes.table().in_namespace(space_key(space));
  if (space.is_host() || !policies_.change_for({}, workload)) return done(ok_status());
  gwbridge_.when_led(space, done);
}

EdgeOwners LocalNetworks::edge_owners() const {
  EdgeOwners out;
  for (const auto& each : desired().endpoints) {
    if (each->policy.text.empty()) continue;
    const EndpointTable::List workload =
        ports_.sandboxes.table().in_namespace(space_key(each->space));
    if (workload.empty()) continue;
    const manager::Endpoint& endpoint = workload.front()->record.endpoint;
    const EdgeOwner owner{policies_.service_of(endpoint), endpoint.id, endpoint.spec.name,
                          each->policy.ports};
    for (const Ip& address : bridge_addresses(each->desired)) out.workloads.emplace(address, owner);
  }
  if (policies_.catalogue() == nullptr) return out;
  for (const auto& [id, service] : policies_.catalogue()->services()) {
    if (!service->policy.published && !service->policy.audit) continue;
    for (const manager::ServicePort& port : service->ports) {
      out.mesh.emplace(std::tuple(static_cast<uint8_t>(port.protocol), port.published,
                                  manager::single_address(port.address)),
                       EdgeOwner{id, {}, service->name, {}});
    }
  }
  return out;
}

bool Gwbridge::update_policy(const std::string& key, manager::EndpointSpec& spec) const {
  const EndpointTable::List workload = ports_.sandboxes.table().in_namespace(key);
  std::optional<manager::PolicyText> policy = home_.policies.change_for(spec.policy, workload);
  if (policy) spec.policy = std::move(*policy);
  if (spec.policy.out == kNoRules && home_.policies.is_published_and_internal(workload)) {
    return !std::exchange(spec.names.servers, {}).empty() || policy.has_value();
  }
  if (spec.policy.empty() || !spec.names.servers.empty()) return policy.has_value();
  spec.names.servers = name_servers_in(workload);
  return policy.has_value() || !spec.names.servers.empty();
}

void Gwbridge::review_policy(const std::string& key, Leg& leg) {
  if (!update_policy(key, leg.record.endpoint.spec)) return;
  save_leg(leg);
  relay_ports(key);
  put_wanted(leg.record);
  pass_soon(key);
  ports_.sandboxes.review_resolver(leg.record.space);
}

bool Gwbridge::has_outgoing_rules(const std::string& key) const {
  const auto found = spaces_.find(key);
  if (found == spaces_.end()) return false;
  const std::optional<Leg>& leg = found->second.leg;
  return leg && leg->record.endpoint.spec.policy.out.value_or(kNoRules) != kNoRules;
}

void Gwbridge::review_policies() {
  for (auto& [key, space] : spaces_) {
    if (space.leg) review_policy(key, *space.leg);
  }
}

}  // namespace shoal::worker
