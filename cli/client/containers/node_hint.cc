#include "cli/client/containers/node_hint.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/client/containers/other_nodes.h"

namespace shoal::cli {
namespace {

constexpr uint32_t kNodeHintSeconds = 2;

struct ContainerPlace {
  std::string sentence;  // such as "db is on node h2"
  bool by_alias = false;
  std::string node{};  // the argument of --node; empty on a worker
  std::string name{};
};

Result<common::Node> hinted_node(Client& client, const std::string& name) {
  control::InspectNodeRequest request;
  request.set_node(name);
  return SHOAL_TRY(client.call(kInspectNode, request)).node();
}

// A service's VIP has no node, and the aliases of a task name its service.
const common::Endpoint* endpoint_named(const control::ListEndpointsResponse& all,
                                       const std::string& name, const std::string& except_node) {
  const common::Endpoint* by_alias = nullptr;
  for (const common::Endpoint& each : all.endpoints()) {
    if (each.node_id().empty() || each.node_id() == except_node) continue;
    if (each.spec().name() == name) return &each;
    if (each.task_id().empty() && std::ranges::count(each.spec().aliases(), name) != 0) {
      by_alias = &each;
    }
  }
  return by_alias;
}

// Only its node knows a container that is stopped or on no overlay. Such a name may exist on each
// host, so with --node, only an ID is looked for elsewhere.
std::optional<ContainerPlace> search_all_nodes(Client& client, const std::string& typed,
                                               const std::string& except_hostname, bool by_name) {
  constexpr size_t kShortIdDigits = 12;
  const bool is_id = typed.size() >= kShortIdDigits &&
                     typed.find_first_not_of("0123456789abcdef") == std::string::npos;
  if (!is_id && !by_name) return std::nullopt;
  resources::FindContainersRequest request;
  request.mutable_list()->set_all(true);
  resources::Filter& filter = *request.add_filters();
  filter.set_key(is_id ? "id" : "name");
  filter.set_value(is_id ? typed : format("^{}$", typed));
  const Result<ClusterContainers> listed = list_on_all_nodes(client, request);
  if (!listed) return std::nullopt;
  for (const auto& [hostname, container] : listed->entries) {
    if (hostname == except_hostname || (!is_id && container.spec().name() != typed)) continue;
    return ContainerPlace{format("{} is on node {}", typed, hostname), false, hostname, typed};
  }
  return std::nullopt;
}

// `node` is the value of --node.
std::optional<ContainerPlace> find_container_place(const std::string& socket,
                                                   const std::string& node,
                                                   const std::string& typed) {
  Client client(socket, kNodeHintSeconds);
  const auto asked = hinted_node(client, node.empty() ? "self" : node);
  if (!asked) return std::nullopt;
  if (node.empty() && asked->spec().role() != common::ROLE_MANAGER) {
    // A worker refuses the call, and its notice says what gossip knows.
    control::InspectEndpointRequest request;
    request.set_endpoint(typed);
    if (client.call(kInspectEndpoint, request) || client.notice().empty()) return std::nullopt;
    return ContainerPlace{client.notice(), !client.notice().starts_with(typed + " is on ")};
  }
  const auto all = client.call(kListEndpoints, control::ListEndpointsRequest());
  const common::Endpoint* const found = all ? endpoint_named(*all, typed, asked->id()) : nullptr;
  if (found == nullptr || found->spec().name() != typed) {
    auto place = search_all_nodes(client, typed, asked->description().hostname(), node.empty());
    if (place || found == nullptr) return place;
  }
  const auto owner = hinted_node(client, found->node_id());
  if (!owner) return std::nullopt;
  const std::string& hostname = owner->description().hostname();
  const auto by_hostname = hinted_node(client, hostname);
  const std::string& name = found->spec().name();
  return ContainerPlace{
      typed + (name == typed ? " is" : " is an alias of " + name) + " on node " + hostname,
      name != typed, by_hostname && by_hostname->id() == owner->id() ? hostname : owner->id(),
      name};
}

// These commands have a flag of their own, which the nodes of 0.6.0 serve too.
const std::string* own_node_flag(const Invocation& invocation) {
  const auto* const command = std::get_if<ContainerCommand>(&invocation.command);
  if (command == nullptr) return nullptr;
  if (const auto* exec = std::get_if<ExecCommand>(command)) return &exec->node;
  if (const auto* logs = std::get_if<LogsCommand>(command)) return &logs->node;
  if (const auto* inspect = std::get_if<ContainerInspectCommand>(command)) return &inspect->node;
  return nullptr;
}

}  // namespace

std::string node_hint(const Invocation& invocation, const std::string& typed) {
  const std::string* const flag = own_node_flag(invocation);
  const std::optional<ContainerPlace> place =
      find_container_place(invocation.socket, flag != nullptr ? *flag : invocation.node, typed);
  if (!place) return "";
  if (place->node.empty()) return place->sentence + ": run the command on that node";
  if (flag == nullptr) {
    return format("{}: repeat the command{} with `--node {}`", place->sentence,
                  place->by_alias ? " for " + place->name : "", place->node);
  }
  return format("{}: use `shoal {} --node {} {}{}`", place->sentence, invocation.verb, place->node,
                place->name, invocation.verb == "exec" ? " COMMAND" : "");
}

bool is_on_other_node(const Client& client, const std::string& typed) {
  const auto place = find_container_place(client.socket(), client.node(), typed);
  return place && !place->by_alias;
}

}  // namespace shoal::cli
