// Compose does not recognize the tasks of a deployed project, so its `stop` would succeed without
// stopping them, and its `up` would start a second copy. Each of its commands for containers begins
// by listing the project's, whereas `build`, `pull` and `push` list none. That list is refused.
#pragma once

#include "api/docker/exchange.h"
#include "proto/resources.pb.h"

namespace shoal::api::docker {

// Returns kConflict if Compose asks for the containers of a deployed project.
Status check_compose_list(Exchange& exchange, const resources::FindContainersRequest& request);

}  // namespace shoal::api::docker
