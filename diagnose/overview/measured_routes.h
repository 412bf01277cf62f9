// Turns the nodes' path reports into one route for each pair of nodes and transport. It does no IO.
#pragma once

#include <vector>

#include "diagnose/overview/compose.h"

namespace shoal::diagnose {

// Leaves out the paths that carry nothing. Relayed routes come first, then lossy ones.
std::vector<diagnose::GetOverviewResponse::Route> measured_routes(const OverviewFacts& facts);

}  // namespace shoal::diagnose
