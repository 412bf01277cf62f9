// The routes of container_control.proto. They run on the runtime's thread pool because they block.
#include "api/backend/parts.h"
#include "api/backend/routes.h"
#include "api/backend/runtime_calls.h"
#include "containers/engine/containers.h"

namespace shoal::api {

void add_container_control_routes(Routes& routes, worker::Containers& runtime) {
  const RuntimeCalls calls(routes, runtime);
  calls.add(rpc::kRenameContainer, runtime.renamer(), &worker::ContainerRenamer::rename);
  calls.add(rpc::kPauseContainer, &worker::Containers::pause);
  calls.add(rpc::kUnpauseContainer, &worker::Containers::unpause);
  calls.add(rpc::kUpdateContainer, &worker::Containers::update);
  calls.add(rpc::kTopContainer, runtime.reports(), &worker::ContainerReports::top);
  calls.add(rpc::kContainerStats, runtime.reports(), &worker::ContainerReports::stats);
}

}  // namespace shoal::api
