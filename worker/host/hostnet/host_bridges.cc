#include "worker/host/hostnet/host_bridges.h"

#include <algorithm>

namespace shoal::worker {

const vxlan::DesiredHostNetwork* host_bridge_of(const HostState& state,
                                                const vxlan::DesiredEndpoint& endpoint) {
  const auto found =
      std::ranges::find(*state.networks, endpoint.network, &vxlan::DesiredHostNetwork::network);
  return found != state.networks->end() && vxlan::is_host_bridge(*found) ? &*found : nullptr;
}

std::vector<vxlan::GuestAddress> guest_addresses(const HostState& state) {
  std::vector<vxlan::GuestAddress> out;
  for (const vxlan::DesiredHostNetwork& network : *state.networks) {
    if (!vxlan::is_host_bridge(network)) continue;
    for (const auto& endpoint : state.endpoints) {
      if (endpoint->desired.network != network.network) continue;
      for (const Prefix& address : endpoint->desired.addresses) {
        if (address.ip.is_link_local()) continue;
        out.push_back({network.bridge.name, address.ip, !network.rules.masquerade.empty()});
      }
    }
  }
  return out;
}

vxlan::Plan keeping_mac_of(const vxlan::Link& bridge, vxlan::Plan plan) {
  for (vxlan::Op& op : plan) {
    if (auto* const pair = std::get_if<vxlan::CreateVethPair>(&op.action)) {
      pair->port.mac = bridge.mac;
    }
  }
  return plan;
}

}  // namespace shoal::worker
