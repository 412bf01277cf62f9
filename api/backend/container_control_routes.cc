// The routes of container_control.proto. They run on the runtime's thread pool because they block.
#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "worker/runtime/containers.h"

namespace shoal::api {

void add_container_control_routes(Routes& routes, worker::Containers& runtime) {
  const auto add = [&](const auto& method, auto work) {
    routes.add(method, [&runtime, work](const auto& request, const auto& reply) {
      const auto job = [&runtime, &request, work, reply] { reply((runtime.*work)(request)); };
      if (!runtime.crew().post(job)) reply(stopping_error());
    });
  };
  add(rpc::kRenameContainer, &worker::Containers::rename);
  add(rpc::kPauseContainer, &worker::Containers::pause);
  add(rpc::kUnpauseContainer, &worker::Containers::unpause);
  add(rpc::kUpdateContainer, &worker::Containers::update);
  add(rpc::kTopContainer, &worker::Containers::top);
  add(rpc::kContainerStats, &worker::Containers::stats);
}

}  // namespace shoal::api
