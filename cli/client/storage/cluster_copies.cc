#include "cli/client/storage/cluster_copies.h"

#include <algorithm>
#include <atomic>
#include <thread>

#include "api/view/container_view.h"
#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/render/render.h"
#include "model/data_copy.h"

namespace shoal::cli {
namespace {

// A node that hangs holds one of these threads until the leader gives up on it.
constexpr size_t kParallelCopyLists = 32;
// The leader gives a node 10 seconds, and its error names the node's state.
constexpr uint32_t kCopyListSeconds = 12;
// Further nodes that did not answer are named without a reason.
constexpr size_t kMaxExplainedCopyLists = 5;

Result<agent::ListCopiesResponse> copies_of_node(Client client, const std::string& node) {
  control::CallNodeRequest request;
  request.set_node_id(node);
  request.set_method(kListCopies.name);
  const auto answer = SHOAL_TRY(client.call(kCallNode, request, kCopyListSeconds));
  agent::ListCopiesResponse listed;
  if (!listed.ParseFromString(answer.response())) return data_loss("the answer is malformed");
  return listed;
}

Value copy_row(const agent::ListCopiesResponse::Item& item, const std::string& node,
               const std::vector<NodeCopyList>& nodes, WallTime now) {
  const copies::DataCopy& copy = item.copy();
  const auto target = std::ranges::find(nodes, copy.moved_to(), &NodeCopyList::id);
  const std::string moved_to = target == nodes.end() ? copy.moved_to() : target->hostname;
  const WallTime changed{item.changed_at()};
  const bool known = item.changed_at() > 0;
  const std::string age = format("{} ago{}", rough_duration(std::max(now - changed, Duration())),
                                 item.partial() ? " or later" : "");
  const auto state = static_cast<manager::CopyState>(copy.state());
  return Value::object({{"Name", copy.name()},
                        {"Node", node},
                        {"State", std::string(manager::copy_state_name(state))},
                        {"MovedTo", moved_to},
                        {"ChangedAt", known ? to_rfc3339(changed) : std::string()},
                        {"LastChange", known ? age : std::string("unknown")}});
}

}  // namespace

Status print_copies(const std::vector<NodeCopyList>& nodes, const std::vector<std::string>& names,
                    const std::string& row_format, WallTime now, std::string& out) {
  Value::Array rows;
  std::vector<std::string> silent;
  ErrorList errors;
  for (const NodeCopyList& node : nodes) {
    const std::string name = escape_line(node.hostname);
    if (!node.listed) {
      const bool explains = silent.size() < kMaxExplainedCopyLists;
      silent.push_back(explains ? format("{} ({})", name, node.listed.error().message) : name);
      continue;
    }
    for (const auto& item : node.listed->items()) {
      const auto matches = [&](const std::string& part) {
        return item.copy().name().contains(part);
      };
      if (!names.empty() && std::ranges::none_of(names, matches)) continue;
      rows.push_back(copy_row(item, node.hostname, nodes, now));
    }
    if (node.listed->omitted() == 0) continue;
    errors.add(resource_exhausted(format("node {} has {} more volumes: run `shoal volume ls` there",
                                         name, node.listed->omitted())));
  }
  const std::vector<Column> columns = {{"NAME", "{{.Name}}"},
                                       {"NODE", "{{.Node}}"},
                                       {"STATE", "{{.State}}"},
                                       {"LAST CHANGE", "{{.LastChange}}"},
                                       {"MOVED TO", "{{.MovedTo}}"}};
  out += SHOAL_TRY(render_list(row_format, columns, sorted_by("Name", sorted_by("Node", rows))));
  if (!silent.empty()) {
    errors.add(unavailable("the list lacks the nodes that did not answer: " + join(silent, ", ")));
  }
  return errors.empty() ? ok_status() : Status(errors.join());
}

Status list_cluster_copies(Client& client, const std::vector<std::string>& filters,
                           const std::string& row_format, std::string& out) {
  constexpr std::string_view kNameFilter = "name=";
  std::vector<std::string> names;
  for (const std::string& filter : filters) {
    if (!filter.starts_with(kNameFilter)) {
      return invalid_argument(
          format("invalid filter \"{}\": --all-nodes takes only name=TEXT", escape_line(filter)));
    }
    names.push_back(filter.substr(kNameFilter.size()));
  }
  const auto all = SHOAL_TRY(client.call(kListNodes, control::ListNodesRequest()));
  std::vector<NodeCopyList> nodes;
  for (const common::Node& node : all.nodes()) {
    nodes.push_back({node.id(), node.description().hostname(), unavailable("the node is down")});
  }
  std::atomic<size_t> next = 0;
  std::vector<std::jthread> threads;
  while (threads.size() < std::min(kParallelCopyLists, nodes.size())) {
    threads.emplace_back([&] {
      for (size_t i = next++; i < nodes.size(); i = next++) {
        if (all.nodes(static_cast<int>(i)).status().state() == common::NODE_STATE_DOWN) continue;
        nodes[i].listed = copies_of_node(client, nodes[i].id);
      }
    });
  }
  threads.clear();
  std::ranges::stable_sort(nodes, {}, &NodeCopyList::hostname);
  return print_copies(nodes, names, row_format, wall_now(), out);
}

}  // namespace shoal::cli
