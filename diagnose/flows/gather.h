// Asks nodes for their flow records.
#pragma once

#include <vector>

#include "api/backend/caller.h"
#include "diagnose/verdict/flows/combine.h"
#include "proto/control.pb.h"

namespace shoal::diagnose {

// Asks this node, which comes first in the result, and all others of `nodes`. Only this node gets
// the request's `all_services`.
std::vector<flows::NodeFlows> gather_flows(api::Caller caller,
                                           const control::StatusResponse& status,
                                           const control::ListNodesResponse& nodes,
                                           agent::ListFlowsRequest request, Duration timeout);

}  // namespace shoal::diagnose
