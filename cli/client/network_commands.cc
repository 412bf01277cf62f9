#include "cli/client/network_commands.h"

#include "cli/client/endpoint_spec.h"
#include "cli/client/filters.h"
#include "cli/client/network_spec.h"

namespace shoal::cli {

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

Status prune_networks(Client& client, const NetworkPruneCommand& command, std::string& out) {
  if (!command.force) {
    SHOAL_TRY(list_networks(client, command.filters));  // reports a bad filter before the question
    if (!confirmed("This will remove all networks that no endpoint is on.")) return ok_status();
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

}  // namespace shoal::cli
