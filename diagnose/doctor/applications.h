// Asks the nodes about their applications, and quotes the logs of those that crashed.
#pragma once

#include <map>
#include <span>
#include <vector>

#include "api/backend/caller.h"
#include "diagnose/doctor/port_probe.h"
#include "diagnose/verdict/doctor/verdict.h"
#include "diagnose/verdict/workloads/denials.h"

namespace shoal::diagnose::doctor {

// Returns the check "workloads", and "floating ips" if the cluster has any.
std::vector<ObjectCheck> check_applications(api::Caller caller,
                                            const std::vector<ProbedNode>& nodes);

// Answers a request with `ports_of`.
Result<RunDoctorResponse> check_ports_of(api::Caller& caller, const RunDoctorRequest& request);

struct RecordedFlows {
  std::multimap<std::string, agent::ListFlowsResponse> nodes;  // by hostname
  ServiceListing listing;                                      // empty unless a workload was denied
};
// `name` selects the flows of one service. If it is empty, all flows are read.
RecordedFlows read_flows(api::Caller caller, const std::vector<ProbedNode>& nodes,
                         const std::string& name);

// Gives the findings about deployed projects their remedies. Only a manager knows those projects.
void advise_projects(api::Caller caller, std::span<Finding* const> findings);

// Replaces each finding's reference to a container with that container's last log lines, or with
// nothing unless they are `wanted`.
void quote_logs(api::Caller caller, std::span<Finding* const> findings, bool wanted);

}  // namespace shoal::diagnose::doctor
