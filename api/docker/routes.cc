#include "api/docker/routes.h"

#include "api/docker/archives/routes.h"
#include "api/docker/cluster/routes.h"
#include "api/docker/containers/routes.h"
#include "api/docker/events/routes.h"
#include "api/docker/images/routes.h"
#include "api/docker/runtime/routes.h"
#include "api/docker/services/routes.h"
#include "api/docker/streams/routes.h"
#include "api/docker/system/routes.h"

namespace shoal::api::docker {

Router make_router() {
  Router router;
  add_archives_routes(router);
  add_cluster_routes(router);
  add_containers_routes(router);
  add_events_routes(router);
  add_images_routes(router);
  add_runtime_routes(router);
  add_services_routes(router);
  add_streams_routes(router);
  add_system_routes(router);
  return router;
}

}  // namespace shoal::api::docker
