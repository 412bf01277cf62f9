#include "worker/assembly/node_location.h"

#include <algorithm>

namespace shoal::worker {

manager::NodeAddresses NodeLocation::addresses() const {
  manager::NodeAddresses out;
  if (is_manager) {
    out.control = advertise;
    out.alternates = alternates;
  }
  out.gossip = HostPort{advertise.ip, gossip_port};
  out.data_path = data_path;
  return out;
}

// The advertised address may be missing from the host, and not every NAT sends a host's own packets
// back to it.
HostPort NodeLocation::own_manager() const {
  if (source == advertise.ip && mtu != 0) return advertise;
  constexpr uint32_t kLoopback = 0x7f000001;  // A wildcard listener accepts both families.
  return {listen.ip.is_unspecified() ? Ip::v4(kLoopback) : listen.ip, listen.port};
}

FirstManagers first_managers(const NodeId& self, const NodeLocation& location,
                             const std::vector<manager::Node>& cached,
                             const std::vector<HostPort>& remembered, bool copied) {
  FirstManagers out;
  for (const manager::Node& node : cached) {
    const std::optional<HostPort>& control = node.addresses.control;
    if (!control) continue;
    if (node.id == self) {
      if (!copied || *control == location.own_manager()) continue;
      out.original = control;
    }
    out.addresses.push_back(*control);
  }
  // The cache is newer than the identity, whose managers may have moved since.
  for (const HostPort& manager : remembered) {
    const bool known = std::ranges::count(out.addresses, manager) > 0;
    if (!known && manager != location.advertise) out.addresses.push_back(manager);
  }
  if (location.is_manager) out.addresses.insert(out.addresses.begin(), location.own_manager());
  return out;
}

}  // namespace shoal::worker
