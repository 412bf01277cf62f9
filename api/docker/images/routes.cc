#include "api/docker/images/routes.h"

namespace shoal::api::docker {

void add_images_routes(Router&) {}

}  // namespace shoal::api::docker
