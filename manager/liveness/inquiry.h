// The leader's question to other nodes about the nodes that it does not hear, and their answers.
#pragma once

#include <optional>
#include <vector>

#include "base/types/id.h"
#include "base/types/time.h"

namespace shoal::manager {

struct Inquiry {
  std::vector<NodeId> urgent;     // The tasks of these nodes depend on an answer.
  std::vector<NodeId> routine;    // No answer is expected for these, so they get little effort.
  std::vector<NodeId> witnesses;  // The leader hears these nodes, and may ask them.

  bool empty() const { return witnesses.empty() || (urgent.empty() && routine.empty()); }
};

struct WitnessReport {
  Instant when;  // The witness heard the node after this time.
  // It is set if the witness hears only the node's data plane, and is the end of its hold time.
  std::optional<WallTime> kept_until{};
};

}  // namespace shoal::manager
