#include "api/docker/cluster/routes.h"

#include "api/docker/cluster/common.h"

namespace shoal::api::docker {

void add_cluster_routes(Router& router) {
  add_swarm_routes(router);
  add_node_routes(router);
  add_network_routes(router);
  add_volume_routes(router);
  add_secret_routes(router);
}

}  // namespace shoal::api::docker
