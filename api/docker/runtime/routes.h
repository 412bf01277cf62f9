// The routes of rename, pause, update, top and stats.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_runtime_routes(Router& router);

}  // namespace shoal::api::docker
