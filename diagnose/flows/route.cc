// Serves GetFlows. It makes the calls, and verdict/flows combines their answers.
#include <algorithm>

#include "diagnose/doctor/probing.h"
#include "diagnose/flows/gather.h"
#include "diagnose/routes.h"
#include "model/quote.h"
#include "proto/agent_trace.pb.h"

namespace shoal::diagnose {
namespace {

constexpr Duration kFlowsTimeout = std::chrono::seconds(3);
// So many flows fit into kMaxRelayedResponse, even with long names.
constexpr uint32_t kMaxRelayedFlows = 1000;

// A container that has no policy and no flows is known only to its node and the managers.
bool is_container_name(api::Caller& caller, std::string name) {
  constexpr std::string_view kPrefix = "container:";
  if (name.starts_with(kPrefix)) name.erase(0, kPrefix.size());
  agent::DescribeWorkloadRequest request;
  request.set_reference(name);
  const auto local = caller.call(rpc::kDescribeWorkload, request, kFlowsTimeout);
  if (local && std::ranges::count(local->workloads(), name, &agent::Workload::name) != 0)
    return true;
  const auto listed = caller.call(rpc::kListEndpoints, {}, kFlowsTimeout);
  return listed && std::ranges::any_of(listed->endpoints(), [&](const common::Endpoint& each) {
           return each.spec().name() == name;
         });
}

Result<diagnose::GetFlowsResponse> get_flows(const diagnose::GetFlowsRequest& request,
                                             api::Caller& caller) {
  const auto status = SHOAL_TRY(caller.call(rpc::kStatus, {}, kFlowsTimeout));
  const bool alone = status.membership() == control::StatusResponse::INACTIVE;
  const bool worker = !alone && status.node().spec().role() == common::ROLE_WORKER;
  Result<control::ListNodesResponse> nodes = control::ListNodesResponse();
  if (!alone && !worker) nodes = caller.call(rpc::kListNodes, {}, kFlowsTimeout);

  agent::ListFlowsRequest question;
  question.set_name(request.name());
  question.set_denied(request.denied());
  question.set_all_services(true);
  const std::vector<flows::NodeFlows> answers = gather_flows(
      caller, status, nodes ? *nodes : control::ListNodesResponse(), question, kFlowsTimeout);
  if (!answers.front().answer) return answers.front().answer.error();

  diagnose::GetFlowsResponse out = flows::combine_flows(request, answers);
  if (alone) {
    out.add_notices("This host is not part of a cluster, so only its own flows are shown.");
  } else if (worker) {
    out.add_warnings(
        "This node is a worker, so it knows only its own flows. Run `shoal flows` on a manager to "
        "see the whole cluster.");
  } else if (!nodes) {
    out.add_warnings("The flows of all other nodes are missing: " + nodes.error().message + ".");
  }
  if (!request.name().empty() && !flows::is_known_name(request.name(), answers) &&
      std::ranges::all_of(answers, [](const auto& each) { return each.answer.ok(); }) &&
      !is_container_name(caller, request.name())) {
    return not_found("no such service, stack or container: " + quote_input(request.name()) +
                     (worker ? " (a worker knows only its own containers)" : ""));
  }
  return out;
}

}  // namespace

std::vector<flows::NodeFlows> gather_flows(api::Caller caller,
                                           const control::StatusResponse& status,
                                           const control::ListNodesResponse& nodes,
                                           agent::ListFlowsRequest request, Duration timeout) {
  auto own = caller.start(rpc::kListFlows, request, timeout);
  request.set_all_services(false);
  std::vector<flows::NodeFlows> out = {{status.node().description().hostname(), unavailable("")}};
  std::vector<std::pair<size_t, std::string>> asked;  // the place in `out`, and the node's ID
  for (const common::Node& node : nodes.nodes()) {
    if (node.id() == status.node().id()) continue;
    if (node.status().state() != common::NODE_STATE_DOWN) asked.emplace_back(out.size(), node.id());
    out.push_back({node.description().hostname(), unavailable("the node is down")});
  }
  const auto ask = [&] {
    doctor::call_each(
        asked.size(),
        [&](size_t i) {
          return caller.start_on(asked[i].second, rpc::kListFlows, request, timeout);
        },
        [&](size_t i, Result<agent::ListFlowsResponse> answer) {
          out[asked[i].first].answer = std::move(answer);
        });
  };
  ask();
  // All flows of a busy node exceed one answer, so it is asked again for the most relevant ones.
  std::erase_if(asked, [&](const auto& each) {
    const auto& answer = out[each.first].answer;
    return answer || answer.error().code != ErrorClass::kResourceExhausted;
  });
  if (request.limit() == 0 && !asked.empty()) {
    request.set_limit(kMaxRelayedFlows);
    ask();
  }
  out.front().answer = own.get();
  if (out.front().answer) out.front().hostname = out.front().answer->hostname();
  return out;
}

void add_flows_route(api::BlockingRoutes& routes) { routes.add(rpc::kGetFlows, &get_flows); }

}  // namespace shoal::diagnose
