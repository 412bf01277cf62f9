#include "api/docker/cluster/routes.h"

namespace shoal::api::docker {

void add_cluster_routes(Router&) {}

}  // namespace shoal::api::docker
