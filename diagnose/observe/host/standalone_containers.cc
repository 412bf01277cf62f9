// Reads the containers that are not tasks, for `shoal doctor` and `shoal node drain --wait`.
#include <algorithm>
#include <map>

#include "base/runtime/event_log.h"
#include "base/types/number.h"
#include "containers/engine/containers.h"
#include "containers/table/container.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/verdict/host/container_verdict.h"
#include "proto/agent_host.pb.h"
#include "proto/containers.pb.h"

namespace shoal::diagnose {
namespace host_check {
namespace {

// Returns the lengths of the runs that have ended, by container ID and the newest first.
std::map<std::string, std::vector<Duration>> logged_runs() {
  const auto records = events::process_log().read(0, events::EventLog::kMaxBytes).records;
  std::map<std::string, std::vector<Duration>> runs;
  for (size_t i = records.size(); i-- > 0;) {
    const events::Record& record = *records[i];
    if (record.type != "container" || record.action != "die") continue;
    for (const auto& [key, value] : record.attributes) {
      if (key != "execDuration") continue;
      runs[record.id].emplace_back(std::chrono::seconds(parse_number<uint32_t>(value).value_or(0)));
    }
  }
  return runs;
}

}  // namespace

Outcome check_containers(const std::string& host, const AgentContext& node) {
  containers::ListRequest request;
  request.set_all(true);
  const Result<containers::ListResponse> listed = node.containers.reports().list(request);
  if (!listed) return {"not listed"};  // The check of containerd says why.
  std::map<std::string, std::vector<Duration>> runs = logged_runs();
  std::vector<ContainerFacts> facts;
  for (const containers::Container& container : listed->containers()) {
    if (worker::is_task_spec(container.spec())) continue;
    facts.push_back({container.spec().name(), WallTime{container.created_at()}, container.status(),
                     std::move(runs[container.id()])});
  }
  return judge_containers(host, facts, node.clock.wall());
}

}  // namespace host_check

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

}  // namespace shoal::diagnose
