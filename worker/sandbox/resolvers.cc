#include "worker/sandbox/resolvers.h"

#include <algorithm>
#include <string_view>
#include <tuple>

#include "containers/network/network_order.h"
#include "worker/sandbox/naming/default_bridge.h"

namespace shoal::worker {
namespace {

// The ingress network is the last overlay, because tasks do not reach each other there. The
// endpoints of a task have one creation time, and their interfaces are numbered in attach order.
auto search_order(const SandboxResolvers::Member& member) {
  const Attachment& record = member.endpoint->record;
  const bool ingress = member.network != nullptr && member.network->spec.ingress;
  return std::tuple(member.endpoint->scope, ingress, record.endpoint.created_at,
                    record.ifname.empty(), record.ifname.size(), std::string_view(record.ifname));
}

// Returns the networks in the order in which they answer for a name. Overlays always come first.
std::vector<NetworkId> lookup_order(std::vector<SandboxResolvers::Member> members) {
  const auto rank = [](const SandboxResolvers::Member& member) {
    const Attachment& record = member.endpoint->record;
    const bool internal = member.network != nullptr && member.network->spec.internal;
    const bool has_gateways = member.endpoint->scope == Scope::kLocal && !internal;
    return std::pair(
        member.endpoint->scope,
        NetworkRank{record.endpoint.spec.gateway_priority, internal,
                    has_gateways && record.endpoint.addresses.size() > 1, record.network_name});
  };
  if (std::ranges::any_of(members, [](const auto& each) { return each.endpoint->record.ranked; })) {
    std::ranges::sort(members, std::less(), rank);
  }
  std::vector<NetworkId> out;
  out.reserve(members.size());
  for (const auto& [endpoint, network] : members) {
    // The ingress network would give a peer on an IPv4 overlay an IPv6 address that is unreachable.
    if (network != nullptr && network->spec.ingress && !out.empty()) continue;
    out.push_back(endpoint->record.endpoint.network_id);
  }
  return out;
}

// Returns this host's addresses on the first bridge that leads out, or else `otherwise`.
std::vector<Ip> bridge_gateways(const std::vector<SandboxResolvers::Member>& members,
                                const std::vector<Ip>& otherwise) {
  std::vector<Ip> out;
  for (const auto& [endpoint, network] : members) {
    if (network == nullptr || !has_host(*network) || network->spec.internal) continue;
    for (const manager::Subnet& subnet : network->subnets) out.push_back(subnet.gateway);
    return out;
  }
  return otherwise;
}

NameServers name_servers_of(const std::vector<SandboxResolvers::Member>& members) {
  bool ipv6 = false;
  for (const auto& [endpoint, network] : members) {
    const bool is_local = endpoint->scope == Scope::kLocal && network != nullptr;
    if (!is_local || !is_default_bridge(network->spec.name)) return NameServers::kEmbedded;
    // The policy would deny the workload's own queries to the host's servers.
    const manager::PolicyText& policy = endpoint->record.endpoint.spec.policy;
    if (policy.out || policy.audit) return NameServers::kEmbedded;
    for (const Prefix& address : endpoint->record.endpoint.addresses) ipv6 |= address.ip.is_v6();
  }
  return ipv6 ? NameServers::kUpstreams : NameServers::kUpstreamsV4;
}

}  // namespace

Status SandboxResolvers::sync(const NamespaceRef& space, std::vector<Member> members,
                              const std::vector<Ip>& host, std::vector<HostsLine> linked,
                              bool has_outgoing_rules) {
  // The networks "host" and "none" have no DNS records.
  std::erase_if(members, [](const Member& member) {
    if (member.network == nullptr) return false;
    return member.network->spec.driver == "host" || member.network->spec.driver == "null";
  });
  std::stable_sort(members.begin(), members.end(), [](const Member& a, const Member& b) {
    return search_order(a) < search_order(b);
  });
  const std::string key = space_key(space);
  const Resolver running = find(space);
  const bool shared = std::ranges::all_of(
      members, [](const Member& member) { return member.endpoint->record.handed_over; });
  Resolver resolver{running.port, shared, {}};
  if (running.port != 0 && (members.empty() || running.shared != shared)) {
    server_.stop(key);
    resolver.port = 0;
    const std::lock_guard lock(mutex_);
    resolvers_.erase(key);
  }
  if (members.empty()) return ok_status();
  std::vector<NetworkId> networks = lookup_order(members);
  bool may_forward = shared;  // The runtime's resolver decides what may leave the host.
  SpaceNames names;
  names.servers = name_servers_of(members);
  names.hosts = std::move(linked);
  for (const auto& [endpoint, network] : members) {
    resolver.scopes.at(static_cast<size_t>(endpoint->scope)) = true;
    if (names.resolver.project.empty()) names.resolver.project = endpoint->record.project;
    if (network == nullptr) continue;
    const bool only_publishes = network->spec.ingress && members.size() > 1 && !has_outgoing_rules;
    may_forward = may_forward || (!network->spec.internal && !only_publishes);
    add_names(names, endpoint->record.endpoint, *network);
  }
  for (HostGateway& gateway : names.gateways) {
    if (gateway.ips.empty()) gateway.ips = bridge_gateways(members, host);
  }
  if (resolver.port != 0) {
    SHOAL_TRY(server_.update(key, std::move(networks), may_forward));
  } else if (shared) {
    resolver.port = SHOAL_TRY(server_.serve_shared(key, space, std::move(networks)));
  } else {
    resolver.port = SHOAL_TRY(server_.serve(key, space, std::move(networks), may_forward));
  }
  {
    const std::lock_guard lock(mutex_);
    resolvers_.insert_or_assign(key, resolver);
  }
  if (shared && names.resolver.project.empty()) return ok_status();
  return server_.configure(key, std::move(names));
}

SandboxResolvers::Resolver SandboxResolvers::find(const NamespaceRef& space) const {
  const std::lock_guard lock(mutex_);
  const auto found = resolvers_.find(space_key(space));
  return found == resolvers_.end() ? Resolver() : found->second;
}

uint16_t SandboxResolvers::port(const NamespaceRef& space) const {
  const Resolver resolver = find(space);
  return resolver.shared ? 0 : resolver.port;
}

bool SandboxResolvers::serves(Scope scope, const NamespaceRef& space) const {
  return find(space).scopes.at(static_cast<size_t>(scope));
}

}  // namespace shoal::worker
