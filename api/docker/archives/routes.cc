#include "api/docker/archives/routes.h"

namespace shoal::api::docker {

void add_archives_routes(Router&) {}

}  // namespace shoal::api::docker
