// Endpoints on a bridge that belongs to the host (vxlan/model/host_bridge.h).
#pragma once

#include <vector>

#include "vxlan/model/host_bridge.h"
#include "vxlan/plan/op.h"
#include "worker/host/hostnet/host_state.h"

namespace shoal::worker {

// Returns the endpoint's network if that uses a bridge of the host, or null.
const vxlan::DesiredHostNetwork* host_bridge_of(const HostState& state,
                                                const vxlan::DesiredEndpoint& endpoint);

std::vector<vxlan::GuestAddress> guest_addresses(const HostState& state);

// A bridge takes the lowest MAC of its ports, unless its own was set. The new ports of the plan
// therefore get the MAC that the bridge has.
vxlan::Plan keeping_mac_of(const vxlan::Link& bridge, vxlan::Plan plan);

}  // namespace shoal::worker
