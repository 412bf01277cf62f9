// Words the connections that a policy has denied, for both `doctor` and `why`. It does no IO.
#pragma once

#include <optional>
#include <vector>

#include "base/types/time.h"
#include "diagnose/verdict/doctor/image_checks.h"
#include "proto/agent_flows.pb.h"
#include "proto/findings.h"

namespace shoal::diagnose::workloads {

// Tells whether a policy has denied the connection of a service or a container to a port.
bool is_denied_workload(const agent::Flow& flow);

// Returns a finding if `flow`, which `node` has recorded, was denied during the last run of a
// service that runs no task now, and if the policy would deny it again.
std::optional<Finding> judge_ended_denial(const agent::ListFlowsResponse& node,
                                          const agent::Flow& flow,
                                          const doctor::ServiceListing& listing);

// Reports those denials, and all others of the last minute.
std::vector<Finding> judge_denials(const agent::ListFlowsResponse& node, WallTime now,
                                   const doctor::ServiceListing& listing = {});

}  // namespace shoal::diagnose::workloads
