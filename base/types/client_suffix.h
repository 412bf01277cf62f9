// The top-level domain of the names that an overlay's clients use: NAME.NETWORK.shoal.
#pragma once

#include <string_view>

namespace shoal {

inline constexpr std::string_view kClientSuffix = ".shoal";

}  // namespace shoal
