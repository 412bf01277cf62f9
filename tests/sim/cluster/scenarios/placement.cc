// Scenarios in which tasks fail or cannot start.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {

std::vector<Scenario> placement_scenarios() { return {}; }

}  // namespace shoal::cluster_sim
