// Each node has one endpoint of its own on the ingress network: through it published ports lead to
// tasks, and their answers back. By its name the other nodes know it.
#pragma once

#include <string>
#include <string_view>

#include "base/types/id.h"

namespace shoal::manager {

inline constexpr std::string_view kIngressEndpointPrefix = "ingress-";

inline std::string ingress_endpoint_name(const NodeId& node) {
  return std::string(kIngressEndpointPrefix) + node.str();
}

}  // namespace shoal::manager
