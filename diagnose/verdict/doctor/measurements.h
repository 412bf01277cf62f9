// Lists the loss and the round-trip time of every path that doctor has probed. It does no IO.
#pragma once

#include "diagnose/verdict/doctor/links.h"
#include "diagnose/verdict/doctor/verdict.h"

namespace shoal::diagnose::doctor {

// Returns the paths with the most loss first, and then the slowest.
std::vector<diagnose::PathMeasurement> measure_paths(const Examination& all, const Links& links);
// Returns the detail of the checklist's line, or "" if no link was measured.
std::string describe_links(const Links& links);

}  // namespace shoal::diagnose::doctor
