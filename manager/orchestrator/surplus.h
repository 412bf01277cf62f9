// Chooses the replicas that a scale-down removes. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "base/types/id.h"

namespace shoal::manager {

// All that a scale-down reads from a slot.
struct Standing {
  uint32_t slot = 0;
  int worth = 0;  // See worth_of().
  NodeId node = {};
};

// Returns the numbers of the first `count` slots to go, in their order: the lowest worth, then the
// node with the most replicas, then the highest number.
std::vector<uint32_t> choose_surplus(std::span<const Standing> slots, size_t count);

}  // namespace shoal::manager
