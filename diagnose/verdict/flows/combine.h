// Combines the flow records of several nodes into the answer of `shoal flows`. It does no I/O.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"
#include "proto/flows.pb.h"

namespace shoal::diagnose::flows {

struct NodeFlows {
  std::string hostname;
  Result<agent::ListFlowsResponse> answer;
};

// Adds up equal flows, or derives the suggestions. Every gap in the records gets a warning.
diagnose::GetFlowsResponse combine_flows(const diagnose::GetFlowsRequest& request,
                                         const std::vector<NodeFlows>& nodes);

// Reports whether a node knows a service, a stack or a container of that name.
bool is_known_name(const std::string& name, const std::vector<NodeFlows>& nodes);

}  // namespace shoal::diagnose::flows
