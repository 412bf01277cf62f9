// The checks of networks and services. They do no IO.
#pragma once

#include <vector>

#include "base/types/time.h"
#include "diagnose/verdict/doctor/report.h"
#include "proto/control.pb.h"

namespace shoal::api::doctor {

// Reports an address family whose subnets are all full, or nearly so.
Findings judge_subnets(const control::InspectNetworkResponse& network);
// Reports IPv4 address pools that have room for few further networks, or for none.
Findings judge_pools(const control::InspectClusterResponse& cluster,
                     const control::ListNetworksResponse& networks);
// Reports tasks that fail now or find no node. Scaling and updates in progress are healthy.
Findings judge_services(const control::ListServicesResponse& services,
                        const control::ListTasksResponse& tasks, WallTime now);

}  // namespace shoal::api::doctor
