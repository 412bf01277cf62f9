#include "worker/overlay/reconcile/guarded.h"

#include <algorithm>
#include <utility>

#include "base/types/list_changes.h"
#include "worker/overlay/paths/probe_target.h"

namespace shoal::worker {

vxlan::GuardMember guard_member(const LocalEndpoint& endpoint) {
  // The node's ingress endpoint sends from the bridge itself, and has no port.
  vxlan::GuardMember member{endpoint.gate ? "" : vxlan::port_name(endpoint.id), endpoint.mac};
  for (const auto* prefixes : {&endpoint.addresses, &endpoint.link_local}) {
    for (const Prefix& prefix : *prefixes) member.ips.push_back(prefix.ip);
  }
  member.ips.insert(member.ips.end(), endpoint.siblings.ips.begin(), endpoint.siblings.ips.end());
  return member;
}

std::vector<vxlan::GuardMember> guard_members(const RemoteEndpoint& remote) {
  return {{"", remote.mac, remote.ips}, {.mac = probe_mac(remote.node)}};
}

void guard_listed_peers(const vxlan::EndpointPolicy* before, const vxlan::EndpointPolicy* after,
                        TrackedSet<vxlan::GuardMember>& members) {
  if (before == after) return;
  const size_t old_rules = before == nullptr ? 0 : before->rules.size();
  const size_t new_rules = after == nullptr ? 0 : after->rules.size();
  const SharedList<vxlan::AllowedPeer> none;
  for (size_t i = 0; i < std::max(old_rules, new_rules); ++i) {
    const auto [removed, added] = list_changes(i < old_rules ? before->rules[i].peers : none,
                                               i < new_rules ? after->rules[i].peers : none);
    for (const auto* const peer : added) members.count({"", peer->mac, peer->addresses}, 1);
    for (const auto* const peer : removed) members.count({"", peer->mac, peer->addresses}, -1);
  }
}

vxlan::GuardRules guard_rules(const manager::LanOptions& lan,
                              const vxlan::DesiredOverlay& overlay) {
  // With this floor, a change of the path's MTU rarely changes the rules.
  constexpr uint32_t kEthernetMtu = 1500;
  const vxlan::Link* const bridge = overlay.space.find(vxlan::kBridgeName);
  std::string uplink;
  for (const vxlan::Link& link : overlay.space.links) {
    if (link.port && link.name != overlay.standby) uplink = link.name;
  }
  return {.spoof_check = lan.spoof_check,
          .uplink = std::move(uplink),
          .multicast_rate = lan.multicast ? lan.multicast_rate : 0,
          .mtu = std::max(kEthernetMtu, bridge == nullptr ? 0 : bridge->mtu)};
}

}  // namespace shoal::worker
