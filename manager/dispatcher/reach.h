// Reach is the result of a check of the paths between nodes (reach_check.h).
#pragma once

#include <utility>
#include <vector>

#include "base/types/id.h"

namespace shoal::manager {

struct Reach {
  std::vector<std::pair<NodeId, NodeId>> blocked;  // from, to
  std::vector<NodeId> silent;                      // These nodes could not be asked.

  bool complete() const { return blocked.empty() && silent.empty(); }
};

}  // namespace shoal::manager
