// The routes of the files of containers.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_archives_routes(Router& router);

}  // namespace shoal::api::docker
