// Reads the numbers that only the kernel has. These functions block, so they must not run on the
// strand.
#pragma once

#include <vector>

#include "diagnose/observe/metrics/facts.h"
#include "diagnose/observe/metrics/families.h"
#include "diagnose/observe/metrics/traffic_meter.h"

namespace shoal::diagnose::metrics {

// `started` is the daemon's start.
std::vector<InterfaceSample> sample_interfaces(const NodeFacts& facts, WallTime started);

// Adds the process_* metrics that all Prometheus clients export.
void add_process_metrics(WallTime started, Families& out);

}  // namespace shoal::diagnose::metrics
