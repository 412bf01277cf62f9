// The weight of a node: how many shares of a service's new connections each of its tasks gets.
// Tasks of a service are alike and their hosts are not, so it is a label of the node.
#pragma once

#include <cstdint>
#include <string>

#include "base/types/number.h"
#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager {

inline constexpr char kWeightLabel[] = "shoal.weight";
// A share is an element of a map in every namespace that may ask.
inline constexpr uint32_t kMostWeight = 16;

// 1 without the label. kInvalidArgument when it is no number from 1 to kMostWeight.
inline Result<uint32_t> weight_of(const Labels& node_labels) {
  const auto label = node_labels.find(kWeightLabel);
  if (label == node_labels.end()) return 1U;
  const uint32_t weight = parse_number<uint32_t>(label->second).value_or(0);
  if (weight >= 1 && weight <= kMostWeight) return weight;
  return invalid_argument(std::string("the label ") + kWeightLabel +
                          " must be a whole number from 1 to " + std::to_string(kMostWeight) +
                          "; to send no connections to a node, drain it");
}

}  // namespace shoal::manager
