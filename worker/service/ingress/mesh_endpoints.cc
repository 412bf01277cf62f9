#include "worker/service/ingress/mesh_endpoints.h"

#include <algorithm>

#include "base/types/list_changes.h"

namespace shoal::worker {
namespace {

std::optional<Ip> first_of_family(const std::vector<Ip>& ips, Family family) {
  const auto found = std::ranges::find(ips, family, &Ip::family);
  return found == ips.end() ? std::nullopt : std::optional(*found);
}

// A gate's number comes from its IPv4 address, if it has one.
vxlan::IngressGate ingress_gate_of(const std::vector<Ip>& ips, const Mac& mac) {
  return {first_of_family(ips, Family::kV4).value_or(ips.front()), mac};
}

// Returns the task's address on its first network, if it links its service's names to itself
// (worker/tasks/task_container.cc). No other task has links.
std::optional<Ip> named_address(const manager::Endpoint& attached, const Catalogue& catalogue) {
  if (attached.spec.names.links.empty()) return std::nullopt;
  const auto own = catalogue.endpoints().find(attached.id);
  if (own == catalogue.endpoints().end()) return std::nullopt;
  const ServiceView* const view = catalogue.service(own->second.service_id);
  if (view == nullptr) return std::nullopt;
  for (const ServiceView::Network& network : view->networks) {
    for (const auto& [id, other] : catalogue.endpoints()) {
      if (other.task_id != own->second.task_id || other.network_id != network.id) continue;
      for (const Prefix& address : other.addresses) {
        if (address.ip.is_v4()) return address.ip;
      }
    }
  }
  return std::nullopt;
}

}  // namespace

void MeshEndpoints::count(const Claim& claim, bool present) {
  if (present) {
    claims_.insert(claim);
  } else {
    claims_.erase(claims_.find(claim));
  }
  // The lowest MAC wins, so that the result does not depend on the order of the changes.
  const Claim lowest{claim.first, Mac()};
  const auto winner = claims_.lower_bound(lowest);
  const bool claimed = winner != claims_.end() && winner->first == claim.first;
  const auto held = neighbours_.lower_bound(lowest);
  if (held != neighbours_.end() && held->first == claim.first) {
    if (claimed && *held == *winner) return;
    neighbours_.erase(held);
  }
  if (claimed) neighbours_.insert_sorted(*winner);
}

void MeshEndpoints::set_local(std::span<const Attachment* const> attachments,
                              const std::string& gate, const Catalogue& catalogue) {
  std::optional<vxlan::IngressGate> own;
  std::vector<Claim> claims;
  SharedList<IngressTask> tasks;
  for (const Attachment* const each : attachments) {
    const manager::Endpoint& endpoint = each->endpoint;
    std::vector<Ip> ips;
    ips.reserve(endpoint.addresses.size());
    for (const Prefix& address : endpoint.addresses) ips.push_back(address.ip);
    if (ips.empty()) continue;
    if (endpoint.spec.name == gate) {
      own = ingress_gate_of(ips, endpoint.mac);
      continue;
    }
    for (const Ip& ip : ips) claims.emplace_back(ip, endpoint.mac);
    tasks.push_back({endpoint.id,
                     each->space,
                     {each->ifname, first_of_family(ips, Family::kV4),
                      first_of_family(ips, Family::kV6), named_address(endpoint, catalogue)}});
  }
  for (const Claim& claim : claims) count(claim, true);
  for (const Claim& claim : std::exchange(local_claims_, std::move(claims))) count(claim, false);
  if (tasks != tasks_) tasks_ = std::move(tasks);
  if (own == own_) return;
  if (own_) gates_.erase_sorted(*own_);
  if (own) gates_.insert_sorted(*own);
  own_ = own;
}

void MeshEndpoints::count(const RemoteEndpoint& remote, bool present,
                          std::map<NodeId, bool>& nodes) {
  if (remote.network != network_ || remote.ips.empty()) return;
  if (!remote.gate) {
    for (const Ip& ip : remote.ips) count({ip, remote.mac}, present);
    return;
  }
  const bool ipv4_only = std::ranges::none_of(remote.ips, &Ip::is_v6);
  if (present) {
    gates_.insert_sorted(ingress_gate_of(remote.ips, remote.mac));
    if (ipv4_only) ipv4_gates_.insert(remote.node);
  } else {
    gates_.erase_sorted(ingress_gate_of(remote.ips, remote.mac));
    if (ipv4_only) ipv4_gates_.erase(ipv4_gates_.find(remote.node));
  }
  nodes[remote.node] = ipv4_gates_.contains(remote.node);
}

std::map<NodeId, bool> MeshEndpoints::set_remote(const SharedList<RemoteEndpoint>& remotes) {
  std::map<NodeId, bool> nodes;
  const ListChanges<RemoteEndpoint> changes = list_changes(remotes_, remotes);
  for (const RemoteEndpoint* const remote : changes.added) count(*remote, true, nodes);
  for (const RemoteEndpoint* const remote : changes.removed) count(*remote, false, nodes);
  remotes_ = remotes;
  return nodes;
}

}  // namespace shoal::worker
