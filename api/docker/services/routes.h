// The routes of services and tasks.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_services_routes(Router& router);

}  // namespace shoal::api::docker
