#include "diagnose/observe/flows/policy_hops.h"

#include <algorithm>

#include "diagnose/observe/flows/policy_view.h"
#include "diagnose/observe/host.h"
#include "diagnose/verdict/trace/policy_verdict.h"

namespace shoal::diagnose {
namespace {

constexpr uint32_t kDnsPort = 53;

policy::Target policy_target(uint32_t port, bool udp) {
  if (port == 0) return {flows::kIcmp, 0};
  return {udp ? flows::kUdp : flows::kTcp, static_cast<uint16_t>(port)};
}

PolicyParty policy_party(const worker::WorkloadPolicy& policy) {
  return {policy.service, policy.name, policy.stack};
}

Hop on_host(Hop hop, const std::string& hostname) {
  hop.set_node(hostname);
  if (hop.has_finding()) hop.mutable_finding()->add_nodes(hostname);
  return hop;
}

worker::WorkloadPolicyPtr policy_of_endpoint(const RunningParts& parts, const EndpointId& id) {
  const worker::SandboxEndpoint* const found = parts.host->sandboxes().table().find(id);
  return found == nullptr ? nullptr : policy_of(parts, found->record.endpoint);
}

// Neighbors on an overlay or on a bridge are not subject to shoal.allow.out, but the host is.
const TracedEndpoint* endpoint_to_host(const RunningParts& parts, const TraceSubject& source,
                                       const agent::DestinationTrace& trace,
                                       const Ip& destination) {
  const NetworkId id(trace.network_id());
  const auto endpoint = std::ranges::find(source.endpoints, id, &TracedEndpoint::network);
  const manager::Network* const network = parts.host->networks().book().network(id);
  if (endpoint == source.endpoints.end() || endpoint->driver != "bridge" || trace.vip())
    return nullptr;
  const bool to_host = network != nullptr &&
                       std::ranges::any_of(network->subnets, [&](const manager::Subnet& subnet) {
                         return subnet.gateway == destination;
                       });
  return to_host || !trace.gateway().empty() ? &*endpoint : nullptr;
}

}  // namespace

void add_outbound_policy(const RunningParts& parts, const TraceSubject& source,
                         const std::vector<Ip>& dns_servers, agent::DestinationTrace& trace) {
  const Result<Ip> destination = Ip::parse(trace.flow().address());
  if (parts.host == nullptr || !destination) return;
  const TracedEndpoint* const endpoint = endpoint_to_host(parts, source, trace, *destination);
  if (endpoint == nullptr || endpoint->addresses.empty()) return;
  const worker::EdgeOwners owners = parts.host->networks().edge_owners();
  const auto owner = owners.workloads.find(endpoint->addresses.front().ip);
  const auto policy = owner == owners.workloads.end() ? nullptr : policy_of(parts, owner->second);
  if (policy == nullptr || !policy->rules.out) {
    if (!source.confined) return;
    trace.set_policy_drops_ping(true);
    *trace.add_hops() = on_host(judge_confined_task(source.name, *destination), source.hostname);
    return;
  }
  const std::vector<Ip> nodes = node_addresses(parts);
  const auto judge = [&](uint32_t port) {
    return judge_outbound_policy(policy_party(*policy), policy->rules, *destination,
                                 policy_target(port, trace.flow().udp()), nodes);
  };
  trace.set_policy_drops_ping(judge(0).result() == Hop::FAILED);
  if (trace.flow().port() == kDnsPort && std::ranges::count(dns_servers, *destination) != 0) return;
  *trace.add_hops() = on_host(judge(trace.flow().port()), source.hostname);
}

void add_inbound_policy(const RunningParts& parts, const TraceSubject& target,
                        const agent::TraceTargetRequest& request, agent::TraceTargetResponse& out) {
  const Result<Ip> source = Ip::parse(request.source_address());
  if (parts.host == nullptr || parts.worker == nullptr || !source ||
      request.source_address() == request.flow().address()) {
    return;
  }
  const auto endpoint = std::ranges::find_if(target.endpoints, [&](const auto& each) {
    return each.driver == "overlay" && std::ranges::any_of(each.addresses, [&](const Prefix& own) {
             return own.contains(*source);
           });
  });
  if (endpoint == target.endpoints.end()) return;
  const worker::WorkloadPolicyPtr policy = policy_of_endpoint(parts, endpoint->id);
  if (policy == nullptr || !policy->rules.in) return;
  worker::PolicyResolver& policies = parts.worker->worker().policies();
  std::optional<PolicyParty> client;
  if (const auto peer = policies.peer(endpoint->network, *source); peer && !peer->removed) {
    client = {peer->identity->service, end_of(*peer).name, peer->stack};
  }
  const auto judge = [&](uint32_t port) {
    return judge_inbound_policy(policy_party(*policy), policy->rules, policies.service_index(),
                                client, policy_target(port, request.flow().udp()));
  };
  out.set_policy_drops_ping(judge(0).result() == Hop::FAILED);
  // The policy comes before everything in the target's namespace.
  auto& hops = *out.mutable_hops();
  *hops.Add() = on_host(judge(request.flow().port()), target.hostname);
  std::rotate(hops.pointer_begin(), hops.pointer_end() - 1, hops.pointer_end());
}

void add_published_policy(const RunningParts& parts,
                          const agent::TracePublishedPortRequest& request,
                          agent::TracePublishedPortResponse& out) {
  if (parts.host == nullptr) return;
  const policy::Target target = policy_target(request.port(), request.udp());
  const worker::EdgeOwners owners = parts.host->networks().edge_owners();
  worker::WorkloadPolicyPtr policy;
  const Result<Ip> address = Ip::parse(out.address());
  const auto* const mesh =
      owners.mesh_owner(target.protocol, {address ? *address : Ip(), target.port});
  if (mesh != nullptr) policy = policy_of(parts, *mesh);
  // Without the routing mesh, the DNAT rule leads to the publisher's address on a bridge.
  if (!out.routing_mesh() && !out.backends().empty()) {
    const Result<Ip> backend = Ip::parse(out.backends(0).address());
    const auto owner = backend ? owners.workloads.find(*backend) : owners.workloads.end();
    policy = owner == owners.workloads.end() ? nullptr : policy_of(parts, owner->second);
  }
  if (policy == nullptr || (!policy->rules.published && !policy->rules.audit)) return;
  Hop& hop = *out.mutable_policy();
  if (!policy->rules.published) return;
  const Result<Ip> client = Ip::parse(request.client_address());
  hop = on_host(judge_published_policy(policy_party(*policy), policy->rules,
                                       client ? std::optional(*client) : std::nullopt, target),
                read_hostname());
}

}  // namespace shoal::diagnose
