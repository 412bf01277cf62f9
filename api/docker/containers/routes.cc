#include "api/docker/containers/routes.h"

namespace shoal::api::docker {

void add_containers_routes(Router&) {}

}  // namespace shoal::api::docker
