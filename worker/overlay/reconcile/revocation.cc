#include "worker/overlay/reconcile/revocation.h"

#include <algorithm>
#include <map>

namespace shoal::worker {

std::vector<Prefix> nearby_prefixes(const OverlayNetwork& network) {
  if (network.ingress) return {};
  std::vector<Prefix> out = network.subnets;
  // Linux does route IPv4's link-local addresses, among them those of cloud metadata services.
  for (const char* const text : {"224.0.0.0/4", "255.255.255.255/32", "fe80::/10", "ff00::/8"}) {
    const Prefix unrouted = *Prefix::parse(text);
    std::erase_if(out, [&](const Prefix& subnet) { return unrouted.contains(subnet); });
    const auto covers = [&](const Prefix& subnet) { return subnet.contains(unrouted); };
    if (std::ranges::none_of(out, covers)) out.push_back(unrouted);
  }
  return out;
}

std::vector<vxlan::OpenFlow> flows_through(const LocalEndpoint& endpoint,
                                           const OverlayNetwork& network,
                                           std::span<const vxlan::HeldAddress> floating,
                                           std::vector<vxlan::OpenFlow> flows) {
  vxlan::AllowedPeer self{endpoint.mac};
  for (const auto* prefixes : {&endpoint.addresses, &endpoint.link_local}) {
    for (const Prefix& prefix : *prefixes) self.addresses.push_back(prefix.ip);
  }
  const std::vector<Ip> own = vxlan::peer_addresses(self, floating);
  const auto is_own = [&](const Ip& ip) { return std::ranges::find(own, ip) != own.end(); };
  std::erase_if(flows, [&](const vxlan::OpenFlow& flow) {
    const Ip& peer = flow.peer.ip;
    const std::vector<Ip>& siblings = endpoint.siblings.ips;
    if (peer == flow.local.ip || peer.is_loopback() || is_own(peer) ||
        std::ranges::find(siblings, peer) != siblings.end()) {
      return true;
    }
    // Linux accepts a packet for any of its addresses on any interface.
    const auto has_peer = [&](const Prefix& subnet) { return subnet.contains(peer); };
    return !is_own(flow.local.ip) && std::ranges::none_of(network.subnets, has_peer);
  });
  return flows;
}

std::vector<vxlan::OpenFlow> forbidden_flows(const vxlan::EndpointPolicy& policy,
                                             std::span<const vxlan::HeldAddress> floating,
                                             std::span<const Prefix> nearby,
                                             std::vector<vxlan::OpenFlow> flows) {
  if (policy.audit || flows.empty()) return {};
  using Rules = std::vector<const vxlan::InboundRule*>;
  std::map<Ip, Rules> by_address;
  Rules for_any_address;
  for (const vxlan::InboundRule& rule : policy.rules) {
    if (std::ranges::any_of(rule.peers, &vxlan::AllowedPeer::any_address)) {
      for_any_address.push_back(&rule);
    }
    for (const vxlan::AllowedPeer& peer : rule.peers) {
      for (const Ip& ip : vxlan::peer_addresses(peer, floating)) by_address[ip].push_back(&rule);
    }
  }
  std::erase_if(flows, [&](const vxlan::OpenFlow& flow) {
    const auto has_peer = [&](const Prefix& prefix) { return prefix.contains(flow.peer.ip); };
    if (!flow.inbound) return !policy.replies_only || std::ranges::any_of(nearby, has_peer);
    const auto has_port = [&](const vxlan::AllowedPorts& ports) {
      return ports.protocol == flow.protocol && ports.first <= flow.local.port &&
             flow.local.port <= ports.last;
    };
    const auto allows = [&](const vxlan::InboundRule* rule) {
      return rule->ports.empty() || std::ranges::any_of(rule->ports, has_port);
    };
    return !policy.restricted || std::ranges::any_of(for_any_address, allows) ||
           std::ranges::any_of(by_address[flow.peer.ip], allows);
  });
  return flows;
}

}  // namespace shoal::worker
