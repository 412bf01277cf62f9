#include "cli/client/containers/other_nodes.h"

#include <algorithm>
#include <atomic>
#include <thread>

namespace shoal::cli {
namespace {

// A node that hangs holds one of these threads until the leader gives up on it.
constexpr size_t kParallelLists = 32;
// Further nodes that did not answer are named without a reason.
constexpr size_t kMaxExplainedNodes = 5;

struct NodeQuery {
  agent::ContainerQuery kind;
  const std::string& node;
  const google::protobuf::MessageLite& request;
  std::string container{};
};

Error node_is_down() { return unavailable("the node is down"); }

Result<NodeAnswer> query_node(const Client& client, const NodeQuery& query, uint32_t seconds) {
  agent::TaskExecRequest::Start start;
  start.set_node(query.node);
  start.set_container(query.container);
  start.set_query(query.kind);
  start.set_request(query.request.SerializeAsString());
  return NodeAnswer::start(client, std::move(start), seconds);
}

template <typename Response>
Result<Response> whole_answer(const Client& client, const NodeQuery& query) {
  NodeAnswer answer = SHOAL_TRY(query_node(client, query, client.timeout_seconds()));
  Response response;
  SHOAL_TRY(answer.finish(response));
  return response;
}

}  // namespace

Result<containers::ListResponse> list_on_node(const Client& client, const std::string& node,
                                              const resources::FindContainersRequest& request) {
  return whole_answer<containers::ListResponse>(client, {agent::CONTAINER_QUERY_PS, node, request});
}

Result<containers::InspectResponse> inspect_on_node(const Client& client, const std::string& node,
                                                    const containers::InspectRequest& request) {
  return whole_answer<containers::InspectResponse>(
      client, {agent::CONTAINER_QUERY_INSPECT, node, request, request.container()});
}

Status logs_on_node(const Client& client, const std::string& node,
                    const containers::LogsRequest& request,
                    const std::function<void(const containers::LogsResponse&)>& take) {
  const NodeQuery query{agent::CONTAINER_QUERY_LOGS, node, request, request.container()};
  NodeAnswer answer = SHOAL_TRY(query_node(client, query, kForEver));
  containers::LogsResponse response;
  while (SHOAL_TRY(answer.receive(response))) take(response);
  return ok_status();
}

Result<ClusterContainers> merge_node_lists(std::vector<NodeContainers> lists) {
  std::ranges::stable_sort(lists, {}, &NodeContainers::hostname);
  ClusterContainers out;
  std::string missing;
  size_t failed = 0;
  for (auto& [hostname, listed] : lists) {
    if (listed) {
      for (auto& each : *listed->mutable_containers()) {
        out.entries.push_back({hostname, std::move(each)});
      }
      continue;
    }
    missing += (missing.empty() ? "" : ", ") + hostname;
    if (failed++ < kMaxExplainedNodes) missing += " (" + listed.error().message + ")";
  }
  // One node's refusal must not hide the containers that others have listed.
  for (size_t i = 0; failed == lists.size() && i < lists.size(); ++i) {
    const Error& error = lists[i].listed.error();
    const bool of_the_leader =
        i > 0 && error == lists[i - 1].listed.error() && error != node_is_down();
    if (of_the_leader || error.code == ErrorClass::kInvalidArgument) return error;
  }
  std::ranges::stable_sort(out.entries, std::greater(),
                           [](const auto& entry) { return entry.container.created_at(); });
  if (!missing.empty()) {
    out.complete = unavailable("the list lacks the nodes that did not answer: " + missing);
  }
  return out;
}

Result<ClusterContainers> list_on_all_nodes(Client& client,
                                            const resources::FindContainersRequest& request) {
  for (const resources::Filter& filter : request.filters()) {
    if (filter.key() != "before" && filter.key() != "since") continue;
    return invalid_argument("filter \"" + filter.key() +
                            "\" names a container of one node: use --node instead of --all-nodes");
  }
  const auto all = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  std::vector<NodeContainers> lists;
  for (const common::Node& node : all.nodes()) {
    lists.push_back({node.description().hostname(), node_is_down()});
  }
  std::atomic<size_t> next = 0;
  std::vector<std::jthread> threads;
  while (threads.size() < std::min(kParallelLists, lists.size())) {
    threads.emplace_back([&] {
      for (size_t i = next++; i < lists.size(); i = next++) {
        const common::Node& node = all.nodes(static_cast<int>(i));
        if (node.status().state() == common::NODE_STATE_DOWN) continue;
        lists[i].listed = list_on_node(client, node.id(), request);
      }
    });
  }
  threads.clear();
  return merge_node_lists(std::move(lists));
}

}  // namespace shoal::cli
