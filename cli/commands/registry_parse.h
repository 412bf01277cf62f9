// Declares `shoal login` and `shoal logout`.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>

#include "cli/commands/registry_commands.h"

namespace shoal::cli {

// `take` receives the parsed command.
void add_registry_commands(CLI::App& app, const std::function<void(RegistryCommand)>& take);

}  // namespace shoal::cli
