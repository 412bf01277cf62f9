#include "api/docker/events/routes.h"

namespace shoal::api::docker {

void add_events_routes(Router&) {}

}  // namespace shoal::api::docker
