#include "worker/host/hostnet/bridge_guard.h"

#include <utility>

namespace shoal::worker {
namespace {

vxlan::GuardMember guard_member(std::string port, const Mac& mac,
                                const std::vector<Prefix>& addresses) {
  vxlan::GuardMember member{std::move(port), mac};
  for (const Prefix& address : addresses) member.ips.push_back(address.ip);
  return member;
}

}  // namespace

void BridgeGuard::set_state(const HostState& state, const std::set<EndpointId>& changed) {
  if (std::exchange(networks_, state.networks) != state.networks) set_networks(*state.networks);
  for (const EndpointId& id : changed) {
    if (const auto old = ports_.extract(id))
      guard_.remove(old.mapped().network, old.mapped().member);
    const HostEndpoint* const endpoint = state.endpoint(id);
    if (isolated_.erase(id) > 0) guard_.remove_isolated(vxlan::port_name(id));
    if (endpoint != nullptr && endpoint->desired.port.isolated) {
      isolated_.insert(id);
      guard_.add_isolated(vxlan::port_name(id));
    }
    if (endpoint == nullptr || !gateways_.contains(endpoint->desired.network)) continue;
    const vxlan::DesiredEndpoint& desired = endpoint->desired;
    Port port{desired.network, guard_member(vxlan::port_name(id), desired.mac, desired.addresses)};
    const std::vector<Ip>& siblings = endpoint->sibling_ips;
    port.member.ips.insert(port.member.ips.end(), siblings.begin(), siblings.end());
    guard_.add(port.network, port.member);
    ports_.emplace(id, std::move(port));
  }
}

void BridgeGuard::set_networks(const HostNetworks& networks) {
  std::map<NetworkId, vxlan::GuardMember> gateways;
  for (const vxlan::DesiredHostNetwork& network : networks) {
    if (!network.spoof_check) continue;
    gateways[network.network] = guard_member("", network.bridge.mac, network.addresses);
  }
  if (gateways == gateways_) return;
  std::erase_if(ports_, [&](const auto& entry) {
    const Port& port = entry.second;
    const bool gone = !gateways.contains(port.network);
    if (gone) guard_.remove(port.network, port.member);
    return gone;
  });
  for (const auto& [network, gateway] : gateways_) {
    guard_.remove(network, gateway);
    if (!gateways.contains(network)) guard_.remove_network(network);
  }
  for (const auto& [network, gateway] : gateways) {
    if (!gateways_.contains(network)) guard_.add_network(network);
    guard_.add(network, gateway);
  }
  gateways_ = std::move(gateways);
}

vxlan::DesiredEndpoint BridgeGuard::effective(vxlan::DesiredEndpoint endpoint) const {
  if (endpoint.port.hairpin && !guard_.is_failing()) endpoint.port.isolated = false;
  return endpoint;
}

Result<Guard::Change> BridgeGuard::extend(const vxlan::NamespaceFd& host, bool look) {
  if (!gateways_.empty() || !isolated_.empty()) return guard_.extend(host, look);
  SHOAL_TRY(guard_.withdraw(host));
  return Guard::Change::kNone;
}

}  // namespace shoal::worker
