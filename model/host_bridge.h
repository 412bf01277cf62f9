// A bridge network can use a bridge that belongs to the host. Shoal stores that fact as an option,
// so that it never creates such a bridge when it is missing.
#pragma once

#include "model/objects.h"

namespace shoal::manager {

inline constexpr char kHostBridgeOption[] = "shoal.host_bridge";

inline bool uses_host_bridge(const NetworkSpec& spec) {
  const auto option = spec.options.find(kHostBridgeOption);
  return spec.driver == "bridge" && option != spec.options.end() && option->second == "true";
}

}  // namespace shoal::manager
