// Executes `node drain`, `node activate`, `service rebalance` and `network update`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

Status execute_maintenance_command(Client& client, const Output& output,
                                   const MaintenanceCommand& command, std::string& out);

}  // namespace shoal::cli
