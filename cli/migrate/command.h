// `shoal migrate`, which moves a live Swarm's services to Shoal on the same hosts. It is a client
// of both clusters' Docker APIs (docs/adr/0028-migration-from-swarm.md).
//
// plan/ decides without I/O, node/ is what runs on each host, and the files here run on the
// manager.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli::migrate {

// `check` sets `code` to 1 if something cannot move.
Status execute_migration(Client& client, const Output& output, const MigrateCommand& command,
                         std::string& out, int& code);

}  // namespace shoal::cli::migrate
