// The flows that the page shows. This does no IO.
#pragma once

#include <vector>

#include "diagnose/overview/compose.h"

namespace shoal::diagnose {

// Reports whether a listed service or endpoint has a policy.
bool uses_policy(const OverviewFacts& facts);
// Returns the denials first, and then the most recent flows.
std::vector<diagnose::GetOverviewResponse::Flow> drawn_flows(const OverviewFacts& facts);

}  // namespace shoal::diagnose
