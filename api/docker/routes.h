// All routes of the Docker Engine API. docs/reference/docker-api.md lists them.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

Router make_router();

}  // namespace shoal::api::docker
