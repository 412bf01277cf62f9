// Condenses the answers of several calls into one overview of bounded size. It does no IO.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/runtime/event_log.h"
#include "proto/agent_paths.pb.h"
#include "proto/control.pb.h"
#include "proto/flows.pb.h"
#include "proto/overview.pb.h"

namespace shoal::diagnose {

// A list is empty if its call failed.
struct OverviewFacts {
  std::string hostname;
  WallTime now;
  control::StatusResponse status;
  control::ListNodesResponse nodes;
  control::ListNetworksResponse networks;
  control::ListEndpointsResponse endpoints;
  control::ListServicesResponse services;
  control::ListTasksResponse tasks;
  std::map<std::string, control::InspectNetworkResponse> usage;  // by network ID
  std::vector<agent::ListPathsResponse> paths;
  diagnose::GetFlowsResponse flows;
  events::EventLog::Slice events;
};

// Returns the IDs of the nodes that warn about a path. A node with many broken paths has longer
// warnings and comes first, because its report alone covers all those paths.
std::vector<std::string> nodes_with_broken_paths(const control::ListNodesResponse& nodes);

// The result stays below 4 MiB, and has a notice for each list that was cut.
diagnose::GetOverviewResponse compose_overview(const OverviewFacts& facts);

}  // namespace shoal::diagnose
