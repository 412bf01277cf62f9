#include "api/docker/system/routes.h"

namespace shoal::api::docker {

void add_system_routes(Router&) {}

}  // namespace shoal::api::docker
