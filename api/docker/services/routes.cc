#include "api/docker/services/routes.h"

namespace shoal::api::docker {

void add_services_routes(Router&) {}

}  // namespace shoal::api::docker
