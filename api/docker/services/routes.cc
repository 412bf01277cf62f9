#include "api/docker/services/routes.h"

#include <memory>

#include "api/docker/cluster/on_manager.h"
#include "api/docker/services/handlers.h"

namespace shoal::api::docker {

void add_services_routes(Router& router) {
  const auto cache = std::make_shared<DocumentCache>();
  router.add("GET", "/services", on_manager([cache](Exchange& exchange) {
               return swarm_services::list_services(exchange, *cache);
             }));
  router.add("POST", "/services/create", on_manager(swarm_services::create_service));
  router.add("GET", "/services/{id}", on_manager(swarm_services::inspect_service));
  router.add("POST", "/services/{id}/update", on_manager(swarm_services::update_service));
  router.add("DELETE", "/services/{id}", on_manager(swarm_services::remove_service));
  router.add("GET", "/services/{id}/logs", on_manager(swarm_services::service_logs));
  router.add("GET", "/tasks", on_manager(swarm_services::list_tasks));
  router.add("GET", "/tasks/{id}", on_manager(swarm_services::inspect_task));
  router.add("GET", "/tasks/{id}/logs", on_manager(swarm_services::task_logs));
}

}  // namespace shoal::api::docker
