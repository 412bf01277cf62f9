// The limits of a TOML file. They are checked before the parser runs, because toml++ recurses once
// for each part of a dotted key and searches a list for each table. Pure.
#pragma once

#include <string_view>

#include "base/types/result.h"

namespace shoal::node {

// Both limits are far above what the known keys need: 4 levels, and 3 items for each of 256 pools.
inline constexpr int kMaxConfigDepth = 32;
inline constexpr int kMaxTomlKeys = 10'000;  // Each part of a dotted key and each list counts.

// Returns kInvalidArgument with the line number. Leaves syntax errors to the parser.
Status check_toml_limits(std::string_view text);

}  // namespace shoal::node
