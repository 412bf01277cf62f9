// After the faults have ended, the cluster comes to rest. Every node is ready, every service that
// can run does so in full and answers on every node, every job has ended, no container or lease is
// left over, and the store stays unchanged.
#pragma once

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

// Runs the world until the cluster has been at rest for a while, or reports a violation and
// returns false.
bool expect_rest(const Truth& truth, Verdicts& verdicts, Duration timeout);

}  // namespace shoal::cluster_sim::judge
