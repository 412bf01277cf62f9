// The workload that calibrate.py also runs on real daemons.
#pragma once

#include <cstddef>

#include "tests/sim/cluster/engine/world.h"

namespace shoal::cluster_sim {

// Prints a table with the prices, and the work of each host in each phase. Throws SetUpFailed.
void print_calibration(World& world, size_t hosts);

}  // namespace shoal::cluster_sim
