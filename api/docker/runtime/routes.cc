#include "api/docker/runtime/routes.h"

namespace shoal::api::docker {

void add_runtime_routes(Router&) {}

}  // namespace shoal::api::docker
