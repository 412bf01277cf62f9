// Runs `tag`, `save`, `push`, `system df`, and `prune` for containers, images and the system.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

Status execute_storage_command(Client& client, const Output& output, const StorageCommand& command,
                               std::string& out);

}  // namespace shoal::cli
