// The routes of images, registries and disk usage.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_images_routes(Router& router);

}  // namespace shoal::api::docker
