// Chooses the driver of a network that is created without one.
#pragma once

#include <cstdint>
#include <string>

#include "proto/control.pb.h"

namespace shoal::api {

enum class ClusterRole : uint8_t { kNone, kWorker, kManager };

// Sets the driver in `request`: a manager creates an attachable overlay, and any other host creates
// a bridge. Returns the notice that tells the user so, or an empty string if the other settings
// leave no choice.
std::string choose_default_driver(ClusterRole role, control::CreateNetworkRequest& request);

}  // namespace shoal::api
