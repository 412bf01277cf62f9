// Runs `shoal cp`, with Docker's rules for sources and destinations.
#pragma once

#include "cli/client/client.h"
#include "cli/commands/system_commands.h"

namespace shoal::cli {

Status execute_copy_command(Client& client, const CopyCommand& command);

}  // namespace shoal::cli
