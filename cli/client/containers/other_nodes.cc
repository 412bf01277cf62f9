#include "cli/client/containers/other_nodes.h"

#include <algorithm>
#include <atomic>
#include <thread>

#include "base/types/error_reason.h"

namespace shoal::cli {
namespace {

// A node that hangs holds one of these threads until the leader gives up on it.
constexpr size_t kParallelLists = 32;
// A compromised node must not fill the client's memory.
constexpr size_t kMaxNodeAnswer = 64U << 20;
// Further nodes that did not answer are named without a reason.
constexpr size_t kMaxExplainedNodes = 5;

struct NodeQuery {
  agent::ContainerQuery kind;
  const std::string& node;
  const google::protobuf::MessageLite& request;
  std::string container{};
};

Error node_is_down() { return unavailable("the node is down"); }
Error malformed_answer() { return data_loss("the node's answer is malformed"); }

// Gives each chunk of the answer to `take`, which returns a Status.
template <typename Take>
Status query_node(Client client, const NodeQuery& query, uint32_t seconds, Take take) {
  agent::TaskExecRequest request;
  agent::TaskExecRequest::Start& start = *request.mutable_start();
  start.set_node(query.node);
  start.set_container(query.container);
  start.set_query(query.kind);
  start.set_request(query.request.SerializeAsString());
  auto started = client.call(kExecInTask, request);
  if (!started) return error_on_node(started.error(), query.node);
  agent::TaskExecResponse chunk = std::move(*started);
  SHOAL_TRY(take(chunk.stdout()));
  if (chunk.exit_code() != 0) return unimplemented(chunk.stderr());  // such as a log that is off
  if (chunk.has_exit_code()) return ok_status();

  Call call = SHOAL_TRY(Call::open(client.socket(), kFollowTaskExec.name, seconds));
  call.send(chunk.exec());
  call.end();
  const std::string interrupted = "the answer of node " + query.node + " was interrupted";
  while (!chunk.has_exit_code()) {
    const Result<bool> more = call.receive(chunk);
    if (!more) return more.error().wrap(interrupted);
    if (!*more) return data_loss(interrupted);
    SHOAL_TRY(take(chunk.stdout()));
  }
  if (chunk.exit_code() != 0) return unavailable(chunk.stderr()).wrap(interrupted);
  return ok_status();
}

template <typename Response>
Result<Response> whole_answer(const Client& client, const NodeQuery& query) {
  std::string bytes;
  const auto append = [&](const std::string& chunk) -> Status {
    bytes += chunk;
    if (bytes.size() <= kMaxNodeAnswer) return ok_status();
    return resource_exhausted("the node's answer exceeds " + std::to_string(kMaxNodeAnswer >> 20U) +
                              " MiB: select fewer containers with --filter");
  };
  SHOAL_TRY(query_node(client, query, client.timeout_seconds(), append));
  Response response;
  if (!response.ParseFromString(bytes)) return malformed_answer();
  return response;
}

}  // namespace

Error error_on_node(const Error& error, const std::string& node) {
  switch (error.reason) {
    case ErrorReason::kNoSuchContainer:
      return not_found("No such container: " + error.subject + ": see `shoal ps -a --node " + node +
                       "`");
    case ErrorReason::kContainerNotRunning:
      return {error.code, error.message + " on node " + node};
    default:
      return error;
  }
}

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
  const auto parse = [&](const std::string& chunk) -> Status {
    containers::LogsResponse response;
    if (!response.ParseFromString(chunk)) return malformed_answer();
    take(response);
    return ok_status();
  };
  return query_node(client, {agent::CONTAINER_QUERY_LOGS, node, request, request.container()},
                    kForEver, parse);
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
