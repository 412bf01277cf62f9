// Decides at the creation of a network whether its bridge is the host's (model/host_bridge.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "worker/host/local/ports.h"

namespace shoal::worker {

// Implements LocalPorts::host_bridge for the namespace of the calling thread.
std::optional<std::vector<Ip>> read_host_bridge(const std::string& name);

// If the spec names such a bridge, marks the spec, and keeps the bridge's addresses from the
// endpoints. The first of them in a subnet is that subnet's default gateway.
void note_host_bridge(const LocalPorts& ports, manager::NetworkSpec& spec);

}  // namespace shoal::worker
