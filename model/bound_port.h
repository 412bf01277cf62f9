// A bound port is published on all nodes, but at one address alone.
#pragma once

#include <cstdint>

#include "model/services.h"

namespace shoal::manager {

// Nodes of this version can forward one port number to a service for each address. Raft's apply
// tests it, so that old entries replay with the same result.
inline constexpr uint32_t kSharedPortsVersion = 11;

// Returns nothing if a port with this address is open at all addresses, or at all of one family.
inline std::optional<Ip> single_address(const std::optional<Ip>& address) {
  return address && !address->is_unspecified() ? address : std::nullopt;
}

}  // namespace shoal::manager
