// `shoal port-forward`. The leader chooses a task for each connection, so the command follows a
// task that is replaced. A standalone container is followed by its name, on one node.
#pragma once

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Returns only an error. SIGINT and SIGTERM end the program with the exit code 0.
Status forward_port(Client& client, const PortForwardCommand& typed);

}  // namespace shoal::cli
