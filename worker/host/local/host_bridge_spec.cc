#include "worker/host/local/host_bridge_spec.h"

#include <algorithm>

#include "model/host_bridge.h"
#include "vxlan/netlink/dump.h"

namespace shoal::worker {

std::optional<std::vector<Ip>> read_host_bridge(const std::string& name) {
  Result<vxlan::NetlinkSocket> socket = vxlan::NetlinkSocket::open_here();
  if (!socket) return std::nullopt;
  const Result<vxlan::Link> link = vxlan::get_link(*socket, name);
  if (!link || link->kind != vxlan::LinkKind::kBridge || vxlan::carries_mark(*link)) return {};
  const auto addresses = vxlan::dump_addresses(*socket);
  if (!addresses) return std::nullopt;
  std::vector<Ip> out;
  for (const auto& [index, address] : *addresses) {
    if (index == link->index) out.push_back(address.ip);
  }
  return out;
}

void note_host_bridge(const LocalPorts& ports, manager::NetworkSpec& spec) {
  const auto name = spec.options.find("com.docker.network.bridge.name");
  if (spec.driver != "bridge" || name == spec.options.end() || !ports.host_bridge) return;
  const std::optional<std::vector<Ip>> addresses = ports.host_bridge(name->second);
  if (!addresses) return;
  spec.options.emplace(manager::kHostBridgeOption, "true");
  for (manager::SubnetSpec& subnet : spec.subnets) {
    for (const Ip& ip : *addresses) {
      const auto is_same = [&ip](const auto& aux) { return aux.second == ip; };
      if (!subnet.subnet || !subnet.subnet->contains(ip)) continue;
      if (std::ranges::any_of(subnet.aux_addresses, is_same)) continue;
      if (!subnet.gateway) subnet.gateway = ip;
      if (subnet.gateway != ip)
        subnet.aux_addresses.emplace("shoal-host-" + std::to_string(subnet.aux_addresses.size()),
                                     ip);
    }
  }
}

}  // namespace shoal::worker
