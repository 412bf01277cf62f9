// `shoal update`: changes the cluster's settings.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns the unlock key if the command has enabled autolock, and an empty string otherwise.
Result<std::string> update_cluster(Client& client, const UpdateCommand& command);

}  // namespace shoal::cli
