#include "cli/client/networks/network_commands.h"

#include <algorithm>

#include "api/view/endpoint_view.h"
#include "cli/client/filters.h"
#include "cli/client/networks/endpoint_spec.h"
#include "cli/client/networks/network_spec.h"

namespace shoal::cli {
namespace {

// A host that is not a manager answers "not a manager" for a name that it does not know, so only
// its list of networks shows that the network does not exist.
bool network_is_absent(Client& client, const std::string& name, const Error& error) {
  if (error.code != ErrorClass::kConflict) return error.code == ErrorClass::kNotFound;
  const auto listed = client.call(kListNetworks, {});
  return listed && std::ranges::none_of(listed->networks(), [&](const common::Network& network) {
           return network.spec().name() == name || network.id().starts_with(name);
         });
}

}  // namespace

Result<control::CreateNetworkResponse> create_network(Client& client,
                                                      const NetworkCreateCommand& command) {
  resources::CreateScopedNetworkRequest request;
  *request.mutable_create()->mutable_spec() = SHOAL_TRY(network_spec(command));
  request.mutable_create()->set_not_attachable(command.not_attachable);
  if (command.scope.empty()) return client.call(kCreateNetwork, request.create());
  request.set_scope(command.scope);
  return client.call(kCreateScopedNetwork, request);
}

Result<control::ListNetworksResponse> list_networks(Client& client,
                                                    const std::vector<std::string>& filters) {
  return list_filtered(client, kListNetworks, kFindNetworks, {}, filters);
}

Result<std::map<std::string, std::string>> network_names(Client& client) {
  const auto response = SHOAL_TRY(client.call(kListNetworks, control::ListNetworksRequest()));
  std::map<std::string, std::string> names;
  for (const auto& network : response.networks()) names[network.id()] = network.spec().name();
  return names;
}

// A worker may not list nodes, but knows its fellow members.
std::map<std::string, std::string> hostnames_of_members(Client& client) {
  std::map<std::string, std::string> names;
  const auto status = client.call(kStatus, control::StatusRequest());
  if (!status) return names;
  names[status->node().id()] = status->node().description().hostname();
  for (const auto& member : status->members()) names[member.node_id()] = member.hostname();
  return names;
}

Status remove_networks(Client& client, const NetworkRemoveCommand& command, std::string& out) {
  for (const std::string& name : command.networks) {
    control::RemoveNetworkRequest request;
    request.set_network(name);
    const auto removed = client.call(kRemoveNetwork, request);
    if (removed) {
      out += name + "\n";
    } else if (!command.force || !network_is_absent(client, name, removed.error())) {
      return removed.error();
    }
  }
  return ok_status();
}

Status prune_networks(Client& client, const NetworkPruneCommand& command, std::string& out) {
  if (!command.force) {
    SHOAL_TRY(list_networks(client, command.filters));  // reports a bad filter before the question
    if (!confirmed("This will remove all custom networks that no container or service uses.")) {
      return ok_status();
    }
  }
  return prune(client, kPruneNetworks, command.filters, "Deleted Networks:\n", out);
}

Status connect_network(Client& client, const NetworkConnectCommand& command) {
  control::AttachRequest request;
  request.set_network(command.network);
  request.set_netns("endpoint:" + command.endpoint);
  request.set_ifname(command.flags.ifname);
  *request.mutable_spec() = endpoint_spec(command.flags);
  // A container stores only the spec, and needs the name again each time that it starts.
  if (!command.flags.ifname.empty()) {
    request.mutable_spec()->mutable_driver_options()->insert(
        {"com.docker.network.endpoint.ifname", command.flags.ifname});
  }
  SHOAL_TRY(client.call(kAttach, request));
  return ok_status();
}

Status attach_namespace(Client& client, const Output& output, const AttachCommand& command,
                        std::string& out) {
  control::AttachRequest request;
  request.set_network(command.network);
  request.set_netns(command.netns);
  request.set_pid(command.pid);
  request.set_ifname(command.flags.ifname);
  auto* spec = request.mutable_spec();
  *spec = endpoint_spec(command.flags);
  put_names(command.names, *spec->mutable_names());
  spec->set_name(command.name);
  for (const auto& port : command.ports) spec->add_ports(port);
  for (const auto& port : command.exposed) spec->add_ports(port);
  const auto response = SHOAL_TRY(client.call(kAttach, request));
  const auto& endpoint = response.endpoint();
  if (output.quiet) {
    out += endpoint.id() + "\n";
  } else if (output.json) {
    Value document = endpoint_document(endpoint, common::Network());
    document.set("Ifname", response.ifname());
    document.set("MTU", response.mtu());
    out += document.json(4) + "\n";
  } else {
    std::string addresses;
    for (const auto& address : endpoint.addresses()) addresses += " " + address;
    out += endpoint.spec().name() + ":" + addresses + " on " + response.ifname() + ", MTU " +
           std::to_string(response.mtu()) + "\n";
    for (const auto& port : endpoint.ports()) out += "published " + port + "\n";
  }
  return ok_status();
}

}  // namespace shoal::cli
