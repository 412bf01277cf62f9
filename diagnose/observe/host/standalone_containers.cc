// Serves ListStandaloneContainers, for `shoal node drain --wait`.
#include <algorithm>

#include "diagnose/observe/agent.h"
#include "proto/agent_host.pb.h"
#include "proto/containers.pb.h"
#include "worker/runtime/container.h"

namespace shoal::node {

void add_standalone_container_route(api::BlockingRoutes& routes) {
  using Response = agent::ListStandaloneContainersResponse;
  const auto serve = [](const agent::ListStandaloneContainersRequest&,
                        api::Caller& caller) -> Result<Response> {
    const auto running = SHOAL_TRY(caller.call(rpc::kListContainers, {}, std::chrono::seconds(2)));
    std::vector<std::string> names;
    for (const containers::Container& container : running.containers()) {
      if (!worker::is_task_spec(container.spec())) names.push_back(container.spec().name());
    }
    std::ranges::sort(names);
    Response response;
    response.mutable_names()->Add(names.begin(), names.end());
    return response;
  };
  routes.add(rpc::kListStandaloneContainers, serve);
}

}  // namespace shoal::node
