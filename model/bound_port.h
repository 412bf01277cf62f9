// A bound port is published on all nodes, but at one address alone.
#pragma once

#include <cstdint>

#include "model/services.h"

namespace shoal::manager {

// Of commands that have one, and of nodes that heed its address (version_of()).
inline constexpr uint32_t kBoundPortsVersion = 6;

// Nodes of this version can lead one port number to a service for each address.
inline constexpr uint32_t kSharedPortsVersion = 11;

// Returns nothing if a port with this address is open at all addresses, or at all of one family.
inline std::optional<Ip> single_address(const std::optional<Ip>& address) {
  return address && !address->is_unspecified() ? address : std::nullopt;
}

inline bool is_bound_port(const ServicePort& port) {
  return port.mode == PublishMode::kIngress && port.address.has_value();
}

}  // namespace shoal::manager
