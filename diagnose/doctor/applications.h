// Asks the nodes about their applications, and quotes the logs of those that crashed.
#pragma once

#include <span>
#include <vector>

#include "api/backend/caller.h"
#include "diagnose/doctor/port_probe.h"
#include "diagnose/verdict/doctor/verdict.h"

namespace shoal::diagnose::doctor {

// Returns the check "workloads", and "floating ips" if the cluster has any.
std::vector<ObjectCheck> check_applications(api::Caller caller,
                                            const std::vector<ProbedNode>& nodes);

// Replaces each finding's reference to a container with that container's last log lines, or with
// nothing unless they are `wanted`.
void quote_logs(api::Caller caller, std::span<Finding* const> findings, bool wanted);

}  // namespace shoal::diagnose::doctor
