// Decides which open flows of a workload belong to one of its overlay endpoints, and which of those
// its policy forbids. An open flow names its peer by address, because a socket knows no MAC. Pure.
#pragma once

#include <span>
#include <vector>

#include "vxlan/filter/policy_table.h"
#include "worker/types/state.h"

namespace shoal::worker {

// Returns the destinations that no neighbour routes out of the overlay; none for the ingress
// network.
std::vector<Prefix> nearby_prefixes(const OverlayNetwork& network);

// Returns the flows that cross the endpoint's port.
std::vector<vxlan::OpenFlow> flows_through(const LocalEndpoint& endpoint,
                                           const OverlayNetwork& network,
                                           std::span<const vxlan::HeldAddress> floating,
                                           std::vector<vxlan::OpenFlow> flows);

// Returns the flows that could not start under this policy.
std::vector<vxlan::OpenFlow> forbidden_flows(const vxlan::EndpointPolicy& policy,
                                             std::span<const vxlan::HeldAddress> floating,
                                             std::span<const Prefix> nearby,
                                             std::vector<vxlan::OpenFlow> flows);

}  // namespace shoal::worker
