#include "diagnose/observe/flows/policy_view.h"

#include <algorithm>

#include "vxlan/model/model.h"

namespace shoal::diagnose {
namespace {

using agent::Flow;
using agent::FlowPeer;

void add_subject(const worker::WorkloadPolicy& policy, std::initializer_list<Flow::Direction> here,
                 RecordedWorkloads& out) {
  const manager::PolicyText& text = policy.text;
  const auto [found, is_new] = out.subjects.try_emplace(end_of(policy));
  if (is_new) found->second.policy = text;
  const std::array labelled = {text.in.has_value(), text.out.has_value(),
                               text.published.has_value()};
  for (const Flow::Direction direction : here) {
    if (text.audit || labelled.at(direction)) found->second.recorded.insert(direction);
  }
}

void add_overlay_ports(const RunningParts& parts, RecordedWorkloads& out) {
  worker::Worker& worker = parts.worker->worker();
  for (const auto& [id, view] : worker.catalogue().services()) {
    if (const auto policy = policy_of(parts, id)) add_subject(*policy, {}, out);
  }
  for (const auto& [id, guarded] : worker.policies().guarded()) {
    const worker::SandboxEndpoint* const endpoint = parts.host->sandboxes().table().find(id);
    if (endpoint == nullptr || guarded.policy == nullptr) continue;
    const auto network = worker.catalogue().networks().find(guarded.network);
    const bool ingress =
        network != worker.catalogue().networks().end() && network->second->spec.ingress;
    out.overlays[guarded.network][vxlan::port_name(id)] = {guarded.policy, endpoint->record,
                                                           ingress};
    add_subject(*guarded.policy, {Flow::IN, Flow::OUT}, out);
  }
}

}  // namespace

bool uses_policy(const RunningParts& parts) {
  if (parts.host == nullptr) return false;
  if (!parts.host->networks().edge_owners().empty()) return true;
  if (parts.worker == nullptr) return false;
  const worker::Worker& worker = parts.worker->worker();
  return !worker.policies().guarded().empty() ||
         std::ranges::any_of(worker.catalogue().services(),
                             [](const auto& each) { return !each.second->policy.empty(); });
}

worker::WorkloadPolicyPtr policy_of(const RunningParts& parts, const manager::ServiceId& service) {
  return parts.worker == nullptr ? nullptr : parts.worker->worker().policies().of_service(service);
}

worker::WorkloadPolicyPtr policy_of(const RunningParts& parts, const manager::Endpoint& endpoint) {
  return endpoint.service_id.empty() ? worker::standalone_policy(endpoint.spec)
                                     : policy_of(parts, endpoint.service_id);
}

worker::WorkloadPolicyPtr policy_of(const RunningParts& parts, const worker::EdgeOwner& owner) {
  if (!owner.service.empty()) return policy_of(parts, owner.service);
  const worker::SandboxEndpoint* const found = parts.host->sandboxes().table().find(owner.endpoint);
  return found == nullptr ? nullptr : policy_of(parts, found->record.endpoint);
}

std::vector<Ip> node_addresses(const RunningParts& parts) {
  std::vector<Ip> out;
  if (parts.worker == nullptr) return out;
  for (const auto& [id, node] : parts.worker->worker().catalogue().nodes()) {
    if (node.addresses.gossip) out.push_back(node.addresses.gossip->ip);
    if (node.addresses.data_path) out.push_back(*node.addresses.data_path);
  }
  return out;
}

flows::End end_of(const worker::WorkloadPolicy& policy) {
  return {policy.service.empty() ? FlowPeer::CONTAINER : FlowPeer::SERVICE, policy.name,
          policy.stack};
}

flows::End end_of(const worker::NamedPeer& peer) {
  const worker::EndpointIdentity& identity = *peer.identity;
  if (identity.ingress) return {};
  if (identity.service.empty()) return {FlowPeer::CONTAINER, identity.name};
  if (peer.service_name.empty()) return {};
  return {FlowPeer::SERVICE, peer.service_name, peer.stack};
}

flows::End end_of(const Ip& address, const std::vector<Ip>& node_addresses) {
  return {FlowPeer::ADDRESS, address.str(), "", policy::is_internet(address, node_addresses)};
}

RecordedWorkloads recorded_workloads(const RunningParts& parts) {
  RecordedWorkloads out;
  if (!uses_policy(parts)) return out;
  if (parts.worker != nullptr) add_overlay_ports(parts, out);
  out.nodes = node_addresses(parts);
  out.edge = parts.host->networks().edge_owners();
  const auto add_owner = [&](const worker::EdgeOwner& owner, bool is_workload) {
    const worker::WorkloadPolicyPtr policy = policy_of(parts, owner);
    if (policy == nullptr) return;
    out.edge_subjects[{owner.service, owner.endpoint}] = end_of(*policy);
    if (is_workload) add_subject(*policy, {Flow::OUT}, out);
    if (!is_workload || !owner.ports.empty()) add_subject(*policy, {Flow::PUBLISHED}, out);
  };
  for (const auto& [address, owner] : out.edge.workloads) add_owner(owner, true);
  for (const auto& [port, owner] : out.edge.mesh) add_owner(owner, false);
  return out;
}

}  // namespace shoal::diagnose
