#include "cli/client/storage/cluster_prune.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <vector>

#include "api/view/container_view.h"
#include "base/codec/unicode.h"
#include "proto/agent_images.pb.h"

namespace shoal::cli {
namespace {

constexpr size_t kParallelPrunes = 16;
// The leader gives a node 10 seconds, and its error names the node's state.
constexpr uint32_t kPruneCallSeconds = 12;
// Each call removes at least one image.
constexpr int kMaxPruneCalls = 10'000;

struct NodePrune {
  const common::Node* node = nullptr;
  std::string lines;
  uint64_t reclaimed = 0;
  Status status;
};

Status prune_node(Client client, const Filters& filters, NodePrune& result) {
  if (result.node->status().state() == common::NODE_STATE_DOWN) {
    return unavailable("the node is down");
  }
  agent::PruneNodeImagesRequest prune;
  *prune.mutable_filters() = filters;
  control::CallNodeRequest request;
  request.set_node_id(result.node->id());
  request.set_method(kPruneNodeImages.name);
  request.set_request(prune.SerializeAsString());
  for (int calls = 0; calls < kMaxPruneCalls; ++calls) {
    const auto answer = SHOAL_TRY(client.call(kCallNode, request, kPruneCallSeconds));
    agent::PruneNodeImagesResponse pruned;
    if (!pruned.ParseFromString(answer.response())) return data_loss("the answer is malformed");
    for (const containers::RemoveImageResponse& removal : pruned.removed()) {
      result.lines += removal_lines(removal);
      result.reclaimed += removal.bytes();
    }
    if (pruned.more()) continue;
    return pruned.error().empty() ? ok_status() : internal_error(pruned.error());
  }
  return resource_exhausted("the node has too many images for one run: run the command again");
}

}  // namespace

std::string removal_lines(const containers::RemoveImageResponse& removal) {
  std::string lines;
  for (const std::string& name : removal.untagged()) {
    lines += "untagged: " + escape_line(name) + "\n";
  }
  for (const std::string& id : removal.deleted()) lines += "deleted: " + escape_line(id) + "\n";
  return lines;
}

Status prune_cluster_images(Client& client, const Filters& filters, std::string& out) {
  const auto list = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  std::vector<NodePrune> results;
  for (const common::Node& node : list.nodes()) results.push_back({.node = &node});
  const auto hostname = [](const NodePrune& each) { return each.node->description().hostname(); };
  std::ranges::stable_sort(results, {}, hostname);

  std::atomic<size_t> next = 0;
  std::vector<std::jthread> threads;
  while (threads.size() < std::min(kParallelPrunes, results.size())) {
    threads.emplace_back([&] {
      for (size_t i = next++; i < results.size(); i = next++) {
        results[i].status = prune_node(client, filters, results[i]);
      }
    });
  }
  threads.clear();

  uint64_t reclaimed = 0;
  ErrorList errors;
  for (const NodePrune& each : results) {
    const std::string name = escape_line(hostname(each));
    if (!each.lines.empty()) out += "Deleted Images on " + name + ":\n" + each.lines + "\n";
    if (!each.status) errors.add(each.status.error().wrap("cannot prune node " + name));
    reclaimed += each.reclaimed;
  }
  out += "Total reclaimed space: " + rough_size(reclaimed) + "\n";
  return errors.empty() ? ok_status() : Status(errors.join());
}

}  // namespace shoal::cli
