// The checks of networks. They do no IO.
#pragma once

#include <vector>

#include "diagnose/verdict/doctor/report.h"
#include "proto/control.pb.h"

namespace shoal::diagnose::doctor {

// Reports an address family whose subnets are all full, or nearly so.
Findings judge_subnets(const control::InspectNetworkResponse& network);
// Reports IPv4 address pools that have room for few further networks, or for none.
Findings judge_pools(const control::InspectClusterResponse& cluster,
                     const control::ListNetworksResponse& networks);

}  // namespace shoal::diagnose::doctor
