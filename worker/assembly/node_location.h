// NodeLocation says where a node is on the underlay, and where it first looks for a manager. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/objects.h"

namespace shoal::worker {

struct NodeLocation {
  bool is_manager = false;  // by its certificate
  HostPort advertise;       // This is the cluster port, also on a worker.
  HostPort listen;
  uint16_t gossip_port = 0;
  Ip data_path;
  std::vector<std::string> alternates;
  Ip source;         // of cluster traffic
  uint32_t mtu = 0;  // of the interface with `source`; 0 if there is none
  Ip vtep;           // Overlays and tunnels bind it.

  // Returns the addresses that the node reports to the managers.
  manager::NodeAddresses addresses() const;
  // Returns where a manager's node reaches its own cluster port.
  HostPort own_manager() const;
};

struct FirstManagers {
  std::vector<HostPort> addresses;   // in the order in which they are tried
  std::optional<HostPort> original;  // See SessionClientConfig::original_manager.
};

// `cached` comes from the assignment cache, and `remembered` from the node's identity. `copied`
// means that the state directory was last used on another host.
FirstManagers first_managers(const NodeId& self, const NodeLocation& location,
                             const std::vector<manager::Node>& cached,
                             const std::vector<HostPort>& remembered, bool copied);

}  // namespace shoal::worker
