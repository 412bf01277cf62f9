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
                              const std::string& gate) {
  std::optional<vxlan::IngressGate> own;
  std::vector<Claim> claims;
  SharedList<IngressTask> tasks;
  for (const Attachment* const each : attachments) {
    const manager::Endpoint& endpoint = each->endpoint;
    std::vector<Ip> ips;
    for (const Prefix& address : endpoint.addresses) ips.push_back(address.ip);
    if (ips.empty()) continue;
    if (endpoint.spec.name == gate) {
      own = ingress_gate_of(ips, endpoint.mac);
      continue;
    }
    for (const Ip& ip : ips) claims.emplace_back(ip, endpoint.mac);
    tasks.push_back(
        {endpoint.id,
         each->space,
         {each->ifname, first_of_family(ips, Family::kV4), first_of_family(ips, Family::kV6)}});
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
