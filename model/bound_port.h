// A bound port is published on all nodes, but at one address alone.
#pragma once

#include <cstdint>

#include "model/services.h"

namespace shoal::manager {

// Of commands that have one, and of nodes that heed its address (version_of()).
inline constexpr uint32_t kBoundPortsVersion = 6;

inline bool is_bound_port(const ServicePort& port) {
  return port.mode == PublishMode::kIngress && port.address.has_value();
}

}  // namespace shoal::manager
