// The routes of the swarm, nodes, networks, volumes, secrets and configs.
#pragma once

#include "api/docker/router.h"

namespace shoal::api::docker {

void add_cluster_routes(Router& router);

}  // namespace shoal::api::docker
