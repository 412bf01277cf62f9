// The routes of attach, exec, logs, wait and resize.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_streams_routes(Router& router);

}  // namespace shoal::api::docker
