#include "cli/client/containers/node_hint.h"

#include <algorithm>

namespace shoal::cli {
namespace {

// Returns nothing if the command does not take --node.
std::optional<std::string> node_flag_of(const Invocation& invocation) {
  const auto* const command = std::get_if<ContainerCommand>(&invocation.command);
  if (command == nullptr) return std::nullopt;
  if (const auto* exec = std::get_if<ExecCommand>(command)) return exec->node;
  if (const auto* logs = std::get_if<LogsCommand>(command)) return logs->node;
  if (const auto* inspect = std::get_if<ContainerInspectCommand>(command)) return inspect->node;
  return std::nullopt;
}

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

}  // namespace

std::string node_hint(Client client, const Invocation& invocation, const std::string& typed) {
  const std::optional<std::string> flag = node_flag_of(invocation);
  const auto asked = hinted_node(client, flag.value_or("").empty() ? "self" : *flag);
  if (!asked) return "";
  if (flag.value_or("").empty() && asked->spec().role() != common::ROLE_MANAGER) {
    // A worker refuses the call, and its notice says what gossip knows.
    control::InspectEndpointRequest request;
    request.set_endpoint(typed);
    if (client.call(kInspectEndpoint, request) || client.notice().empty()) return "";
    return client.notice() + ": run the command on that node";
  }
  const auto all = client.call(kListEndpoints, control::ListEndpointsRequest());
  const common::Endpoint* const found = all ? endpoint_named(*all, typed, asked->id()) : nullptr;
  if (found == nullptr) return "";
  const auto owner = hinted_node(client, found->node_id());
  if (!owner) return "";
  const std::string& hostname = owner->description().hostname();
  const std::string& name = found->spec().name();
  const std::string place =
      typed + (name == typed ? " is" : " is an alias of " + name) + " on node " + hostname;
  if (!flag) return place + ": run the command on that node";
  return place + ": use `shoal " + invocation.verb + " --node " + hostname + " " + name +
         (invocation.verb == "exec" ? " COMMAND`" : "`");
}

}  // namespace shoal::cli
