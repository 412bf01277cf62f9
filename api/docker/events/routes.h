// The routes of events.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_events_routes(Router& router);

}  // namespace shoal::api::docker
