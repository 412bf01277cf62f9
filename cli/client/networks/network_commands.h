// What `shoal network` does beyond one call.
#pragma once

#include <map>
#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

Result<control::CreateNetworkResponse> create_network(Client& client,
                                                      const NetworkCreateCommand& command);
Result<control::ListNetworksResponse> list_networks(Client& client,
                                                    const std::vector<std::string>& filters);
// These two map IDs to names.
Result<std::map<std::string, std::string>> network_names(Client& client);
std::map<std::string, std::string> hostnames_of_members(Client& client);
Status remove_networks(Client& client, const NetworkRemoveCommand& command, std::string& out);
// Removes every network that nothing is on and the filters match, after asking (on standard input)
// unless forced; adds what was removed to `out`.
Status prune_networks(Client& client, const NetworkPruneCommand& command, std::string& out);
// Puts the namespace of an endpoint of this host on another network.
Status connect_network(Client& client, const NetworkConnectCommand& command);
// `shoal attach`: puts a network namespace on a network.
Status attach_namespace(Client& client, const Output& output, const AttachCommand& command,
                        std::string& out);

}  // namespace shoal::cli
