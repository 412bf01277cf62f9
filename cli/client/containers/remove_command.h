// `shoal rm`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/container_commands.h"

namespace shoal::cli {

// It goes on after a failure, and appends the names of the removed containers to `out`.
Status execute_remove_command(Client& client, const RemoveCommand& command, std::string& out);

}  // namespace shoal::cli
