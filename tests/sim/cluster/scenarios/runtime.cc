// Scenarios in which a worker's disk or containerd hangs.
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {

std::vector<Scenario> runtime_scenarios() { return {}; }

}  // namespace shoal::cluster_sim
