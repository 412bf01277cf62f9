// Adds `node drain`, `node activate` and `service rebalance` to the command tree.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>

#include "cli/commands/invocation.h"
#include "cli/commands/maintenance_commands.h"

namespace shoal::cli {

void add_maintenance_commands(CLI::App& service, CLI::App& node, Output& output,
                              const std::function<void(MaintenanceCommand)>& take);

}  // namespace shoal::cli
