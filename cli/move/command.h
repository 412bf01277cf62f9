// `shoal service move` stops a service and those that share its data, copies the data to another
// node, and starts them there. The managers decide what moves (manager/control/data_moves.h).
//
// The cluster is the only state, so a command that was killed is completed by running it again.
#pragma once

#include "base/types/result.h"
#include "cli/commands/maintenance_commands.h"

namespace shoal::cli {
class Client;
}

namespace shoal::cli::moves {

Status execute(Client& client, const ServiceMoveCommand& command);

}  // namespace shoal::cli::moves
