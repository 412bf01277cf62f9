// A network on a bridge that belongs to the host. Shoal only adds and removes its own ports there.
#pragma once

#include "vxlan/model/host.h"

namespace shoal::vxlan {

// Such a bridge carries no alias of Shoal's. Its `addresses` only name the endpoints' gateways.
inline bool is_host_bridge(const DesiredHostNetwork& network) {
  return !network.parent && network.bridge.alias.empty();
}

}  // namespace shoal::vxlan
