// The routes that build and commit images.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_build_routes(Router& router);

}  // namespace shoal::api::docker
