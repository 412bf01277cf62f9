#include "api/docker/streams/routes.h"

#include "api/docker/streams/handlers.h"

namespace shoal::api::docker {

void add_streams_routes(Router& router) {
  router.add("POST", "/containers/{id}/attach", attach_to_container);
  router.add("GET", "/containers/{id}/attach/ws", [](Exchange&) -> Status {
    return unimplemented("Shoal cannot attach over a WebSocket: use POST /containers/ID/attach");
  });
  router.add("POST", "/containers/{id}/resize", resize_container_terminal);
  router.add("POST", "/containers/{id}/wait", wait_for_container);
  router.add("GET", "/containers/{id}/logs", send_container_logs);
  router.add("POST", "/containers/{id}/exec", create_container_exec);
  router.add("POST", "/exec/{id}/start", start_container_exec);
  router.add("POST", "/exec/{id}/resize", resize_container_exec);
  router.add("GET", "/exec/{id}/json", inspect_container_exec);
}

}  // namespace shoal::api::docker
