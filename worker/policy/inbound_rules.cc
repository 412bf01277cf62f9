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

vxlan::AllowedPeer allowed_peer(const EndpointIdentity& identity) {
  return {identity.mac, identity.addresses, identity.ingress};
}

std::vector<vxlan::AllowedPeer> peers_of_rule(const policy::PeerRule& rule,
                                              const std::set<ServiceId>& services,
                                              const IdentityIndex& identities) {
  std::vector<vxlan::AllowedPeer> out;
  const auto add = [&out](const IdentityPtr& peer) { out.push_back(allowed_peer(*peer)); };
  if (rule.kind != policy::PeerKind::kContainer) {
    for (const ServiceId& service : services) {
      for (const auto& [id, peer] : identities.of_service(service)) add(peer);
    }
  } else if (rule.name.find('*') == std::string::npos) {
    std::ranges::for_each(identities.containers_named(rule.name), add);
  } else {
    for (const auto& [id, peer] : identities.of_service({})) {
      if (policy::matches_container(rule, peer->name)) add(peer);
    }
  }
  std::ranges::sort(out);
  return out;
}

}  // namespace

void InboundRules::allow_peers(std::span<const policy::PeerRule> rules, const ServiceId& owner,
                               const policy::ServiceIndex& services,
                               const IdentityIndex& identities) {
  // A name with many ports is resolved once.
  std::map<std::pair<policy::PeerKind, std::string_view>, std::vector<const policy::PeerRule*>>
      by_name;
  for (const policy::PeerRule& rule : rules) by_name[{rule.kind, rule.name}].push_back(&rule);
  for (const auto& [name, same] : by_name) {
    const std::vector<ServiceId> matched = services.match(*same.front(), owner);
    Rule& added = rules_.emplace_back(Rule{*same.front(), {matched.begin(), matched.end()}});
    vxlan::InboundRule& resolved = added.resolved;
    resolved.peers = peers_of_rule(*same.front(), added.services, identities);
    for (const policy::PeerRule* rule : same) {
      if (!rule->ports) {
        resolved.ports.clear();
        break;
      }
      const auto& [range, protocol] = *rule->ports;
      resolved.ports.push_back({allowed_protocol_number(protocol), range.first, range.last});
    }
  }
}

void InboundRules::allow_routing_mesh(std::span<const manager::ServicePort> ports,
                                      const IdentityIndex& identities) {
  if (ports.empty()) return;
  vxlan::InboundRule& rule = rules_.emplace_back().resolved;
  for (const manager::ServicePort& port : ports) {
    rule.ports.push_back({allowed_protocol_number(port.protocol), port.target, port.target});
  }
  for (const auto& [id, peer] : identities.ingress_endpoints()) {
    rule.peers.insert_sorted(allowed_peer(*peer));
  }
}

bool InboundRules::Rule::matches(const EndpointIdentity& identity) const {
  if (!source) return identity.ingress;
  if (identity.ingress) return false;
  return identity.service.empty() ? policy::matches_container(*source, identity.name)
                                  : services.contains(identity.service);
}

bool InboundRules::change(const EndpointIdentity& identity, bool added) {
  const vxlan::AllowedPeer peer = allowed_peer(identity);
  bool matched = false;
  for (Rule& rule : rules_) {
    if (!rule.matches(identity)) continue;
    added ? rule.resolved.peers.insert_sorted(peer) : rule.resolved.peers.erase_sorted(peer);
    matched = true;
  }
  return matched;
}

std::vector<vxlan::InboundRule> InboundRules::resolved() const {
  std::vector<vxlan::InboundRule> out;
  for (const Rule& rule : rules_) {
    if (!rule.resolved.peers.empty()) out.push_back(rule.resolved);
  }
  return out;
}

}  // namespace shoal::worker
