// Runs `node inspect` and `node update`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// `text` is the value of --availability.
common::Availability availability_of(const std::string& text);

Status inspect_nodes(Client& client, const Output& output, const NodeInspectCommand& command,
                     std::string& out);
Status update_node(Client& client, const NodeUpdateCommand& command, std::string& out);
Status change_roles(Client& client, const NodeRoleCommand& command, std::string& out);
Status remove_nodes(Client& client, const NodeRemoveCommand& command, std::string& out);

}  // namespace shoal::cli
