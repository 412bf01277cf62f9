// The routes of ping, version and info, and those that Shoal does not offer.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_system_routes(Router& router);

}  // namespace shoal::api::docker
