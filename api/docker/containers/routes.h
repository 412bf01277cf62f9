// The routes of the life cycle of containers.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_containers_routes(Router& router);

}  // namespace shoal::api::docker
