#include "worker/host/local/workload_policies.h"

#include <algorithm>
#include <set>
#include <utility>

#include "worker/policy/policy_resolver.h"

namespace shoal::worker {
namespace {

bool concerns_host(const manager::PolicyText& policy) {
  return policy.out || policy.published || policy.audit;
}

manager::PolicyText without_in(const manager::PolicyText& policy) {
  return {.out = policy.out, .published = policy.published, .audit = policy.audit};
}

std::vector<Ip> addresses_of_cluster(const Catalogue& catalogue) {
  std::set<Ip> out;
  for (const auto& [id, node] : catalogue.nodes()) {
    const manager::NodeAddresses& all = node.addresses;
    for (const auto& address : {all.control, all.gossip}) {
      if (address) out.insert(address->ip);
    }
    for (const auto& address : {all.data_path, all.nat_address, all.virtual_address}) {
      if (address) out.insert(*address);
    }
  }
  for (const ServiceId& id : catalogue.floating_services()) {
    const std::vector<Ip>& floating = catalogue.service(id)->floating;
    out.insert(floating.begin(), floating.end());
  }
  return {out.begin(), out.end()};
}

// The node itself allocates a task's endpoint on a bridge, and names it SERVICE.SLOT.TASK.
TaskId task_in_name(const std::string& name) {
  const std::string last = name.substr(name.rfind('.') + 1);
  return last != name && is_id(last) ? TaskId(last) : TaskId();
}

}  // namespace

std::vector<ZonedIp> name_servers_in(const EndpointTable::List& endpoints) {
  std::vector<ZonedIp> out;
  for (const SandboxEndpoint* each : endpoints) {
    for (const ZonedIp& server : each->record.endpoint.spec.names.servers) {
      if (std::ranges::find(out, server) == out.end()) out.push_back(server);
    }
  }
  return out;
}

HostPolicy host_policy_of(const manager::PolicyText& policy, const std::vector<ZonedIp>& servers,
                          const std::vector<std::string>& ports) {
  if (!concerns_host(policy)) return {};
  HostPolicy out{without_in(policy)};
  for (const ZonedIp& server : servers) out.name_servers.push_back(server.ip);
  for (const std::string& text : ports) {
    if (const Result<PortBinding> binding = parse_port_binding(text)) out.ports.push_back(*binding);
  }
  return out;
}

void WorkloadPolicies::follow(const Catalogue* catalogue, PolicyResolver* services) {
  catalogue_ = catalogue;
  services_ = services;
  if (catalogue == nullptr) return;
  const bool was_confirmed = std::exchange(confirmed_, services->confirmed());
  std::vector<Ip> addresses = addresses_of_cluster(*catalogue);
  if (was_confirmed == confirmed_ && addresses_ != nullptr && *addresses_ == addresses) return;
  addresses_ = std::make_shared<const std::vector<Ip>>(std::move(addresses));
}

void WorkloadPolicies::forget_cluster() {
  follow(nullptr, nullptr);
  confirmed_ = true;
  addresses_ = std::make_shared<const std::vector<Ip>>();
}

ServiceId WorkloadPolicies::service_of(const manager::Endpoint& endpoint) const {
  if (!endpoint.service_id.empty() || catalogue_ == nullptr) return endpoint.service_id;
  const auto assigned = catalogue_->endpoints().find(endpoint.id);
  if (assigned != catalogue_->endpoints().end()) return assigned->second.service_id;
  const auto task = catalogue_->tasks().find(task_in_name(endpoint.spec.name));
  return task == catalogue_->tasks().end() ? ServiceId() : task->second.task.service_id;
}

bool WorkloadPolicies::is_published_and_internal(const EndpointTable::List& endpoints) const {
  if (catalogue_ == nullptr) return false;
  const auto is_marked = [this](const NetworkId& id, bool manager::NetworkSpec::* flag) {
    const auto found = catalogue_->networks().find(id);
    return found != catalogue_->networks().end() && found->second->spec.*flag;
  };
  const ServiceView* service = nullptr;
  std::vector<NetworkId> others;
  for (const SandboxEndpoint* each : endpoints) {
    const manager::Endpoint& endpoint = each->record.endpoint;
    if (is_marked(endpoint.network_id, &manager::NetworkSpec::ingress)) {
      service = catalogue_->service(service_of(endpoint));
    } else {
      others.push_back(endpoint.network_id);
    }
  }
  if (service == nullptr) return false;
  // A task that loses its only network gains nothing by that.
  if (others.empty()) {
    for (const ServiceView::Network& each : service->networks) others.push_back(each.id);
  }
  return !others.empty() && std::ranges::all_of(others, [&](const NetworkId& id) {
    return is_marked(id, &manager::NetworkSpec::internal);
  });
}

std::optional<manager::PolicyText> WorkloadPolicies::change_for(
    const manager::PolicyText& held, const EndpointTable::List& endpoints) const {
  const auto unless_held = [&](const manager::PolicyText& policy) {
    const bool same =
        policy.out == held.out && policy.published == held.published && policy.audit == held.audit;
    return same ? std::nullopt : std::optional(without_in(policy));
  };
  for (const SandboxEndpoint* each : endpoints) {
    const ServiceId service = service_of(each->record.endpoint);
    if (services_ == nullptr || !services_->knows(service)) continue;
    if (!confirmed_ && concerns_host(held)) return std::nullopt;
    const WorkloadPolicyPtr policy = services_->of_service(service);
    manager::PolicyText text = policy == nullptr ? manager::PolicyText() : without_in(policy->text);
    if (!text.out && is_published_and_internal(endpoints)) {
      text.out = kNoRules;
      // An audit must neither open the way out nor enforce the service's own list.
      if (std::exchange(text.audit, false)) text.published.reset();
    }
    return unless_held(text);
  }
  // A container's policy never changes.
  if (concerns_host(held)) return std::nullopt;
  for (const SandboxEndpoint* each : endpoints) {
    const manager::PolicyText& own = each->record.endpoint.spec.policy;
    if (concerns_host(own)) return without_in(own);
  }
  return std::nullopt;
}

}  // namespace shoal::worker
