// Declares `shoal ca`, and the flags that set the lifetime of certificates.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <string>

#include "cli/commands/ca_commands.h"

namespace shoal::cli {

// `take` receives the parsed command.
void add_ca_command(CLI::App& app, const std::function<void(CaCommand)>& take);

// Adds an option whose value is a duration. `take` receives it in seconds, rounded up.
CLI::Option* add_seconds_option(CLI::App& app, const std::string& name,
                                const std::function<void(uint64_t)>& take,
                                const std::string& description);

}  // namespace shoal::cli
