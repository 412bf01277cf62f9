// Weighs the warnings of the nodes on a path against a cause that no hop has proven. It does no IO.
#pragma once

#include <vector>

#include "diagnose/verdict/why/report.h"

namespace shoal::diagnose::why {

// `warnings` are those of all nodes on the path, each with its node as the first of `nodes`.
void weigh_node_warnings(const std::vector<Finding>& warnings, Report& report);

}  // namespace shoal::diagnose::why
