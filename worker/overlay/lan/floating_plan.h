// Plans the move of a floating address before the state is complete, without IO.
#pragma once

#include "vxlan/plan/op.h"
#include "worker/types/reports.h"

namespace shoal::worker {

// Removes the entries that point to an earlier holder. The planner removes nothing for some seconds
// after a start, but a move cannot wait that long.
vxlan::Plan plan_displaced(const std::vector<FloatingAddress>& holders,
                           const vxlan::DesiredOverlay& wanted, const vxlan::NamespaceState& seen);

}  // namespace shoal::worker
