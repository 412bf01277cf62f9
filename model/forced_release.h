// The managers remember the endpoints that an operator released by force, so that their containers
// are not reconnected. Such a DetachEndpoint command has the endpoint's ID as its request ID.
#pragma once

#include <cstdint>

namespace shoal::manager {

inline constexpr uint32_t kForcedReleaseVersion = 13;

}  // namespace shoal::manager
