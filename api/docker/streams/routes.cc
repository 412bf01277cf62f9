#include "api/docker/streams/routes.h"

namespace shoal::api::docker {

void add_streams_routes(Router&) {}

}  // namespace shoal::api::docker
