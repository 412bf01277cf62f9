// Each run has a process of its own. The product's process-wide state then cannot carry over from
// one seed to the next, and the search goes on after a run that aborts.
#pragma once

#include <cstdint>
#include <functional>

#include "tests/sim/cluster/report.h"

namespace shoal::cluster_sim {

struct RunResult {
  Report report;
  uint64_t digest = 0;  // See World::digest().
};

// A run that aborts, throws or hangs yields a violation whose kind begins with "run/".
RunResult run_in_child(const std::function<RunResult()>& run);

}  // namespace shoal::cluster_sim
