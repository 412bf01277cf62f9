// `shoal service move` asks the leader to move a service with its data, and shows the progress. The
// move goes on without this process (model/data_move.h).
#pragma once

#include "base/types/result.h"
#include "cli/commands/maintenance_commands.h"

namespace shoal::cli {
class Client;
}

namespace shoal::cli::moves {

Status execute(Client& client, const ServiceMoveCommand& command);

}  // namespace shoal::cli::moves
