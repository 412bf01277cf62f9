#include "worker/policy/inbound_rules.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace shoal::worker {
namespace {

uint8_t allowed_protocol_number(PortProtocol protocol) {
  constexpr uint8_t kTcp = 6;
  constexpr uint8_t kUdp = 17;
  constexpr uint8_t kSctp = 132;
  if (protocol == PortProtocol::kTcp) return kTcp;
  return protocol == PortProtocol::kUdp ? kUdp : kSctp;
}

std::vector<vxlan::AllowedPeer> peers_of_rule(const policy::PeerRule& rule, const ServiceId& owner,
                                              const policy::ServiceIndex& services,
                                              const IdentityIndex& identities) {
  std::vector<vxlan::AllowedPeer> out;
  const auto add = [&out](const IdentityPtr& peer) { out.push_back({peer->mac, peer->addresses}); };
  if (rule.kind != policy::PeerKind::kContainer) {
    for (const ServiceId& service : services.match(rule, owner)) {
      for (const auto& [id, peer] : identities.of_service(service)) add(peer);
    }
  } else if (rule.name.find('*') == std::string::npos) {
    std::ranges::for_each(identities.containers_named(rule.name), add);
  } else {
    for (const auto& [id, peer] : identities.of_service({})) {
      if (policy::matches_container(rule, peer->name)) add(peer);
    }
  }
  return out;
}

}  // namespace

std::vector<vxlan::InboundRule> resolve_peer_rules(std::span<const policy::PeerRule> rules,
                                                   const ServiceId& owner,
                                                   const policy::ServiceIndex& services,
                                                   const IdentityIndex& identities) {
  // A name with many ports is resolved once.
  std::map<std::pair<policy::PeerKind, std::string_view>, std::vector<const policy::PeerRule*>>
      by_name;
  for (const policy::PeerRule& rule : rules) by_name[{rule.kind, rule.name}].push_back(&rule);
  std::vector<vxlan::InboundRule> out;
  for (const auto& [name, same] : by_name) {
    vxlan::InboundRule resolved{peers_of_rule(*same.front(), owner, services, identities), {}};
    if (resolved.peers.empty()) continue;
    for (const policy::PeerRule* rule : same) {
      if (!rule->ports) {
        resolved.ports.clear();
        break;
      }
      const auto& [range, protocol] = *rule->ports;
      resolved.ports.push_back({allowed_protocol_number(protocol), range.first, range.last});
    }
    out.push_back(std::move(resolved));
  }
  return out;
}

std::optional<vxlan::InboundRule> routing_mesh_rule(std::span<const manager::ServicePort> ports,
                                                    const IdentityIndex& identities) {
  vxlan::InboundRule rule;
  for (const manager::ServicePort& port : ports) {
    rule.ports.push_back({allowed_protocol_number(port.protocol), port.target, port.target});
  }
  for (const auto& [id, peer] : identities.ingress_endpoints()) {
    rule.peers.push_back({peer->mac, peer->addresses, true});
  }
  if (rule.ports.empty() || rule.peers.empty()) return std::nullopt;
  return rule;
}

}  // namespace shoal::worker
