// The commands of containers and images, added to the command tree.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>

#include "cli/commands/container_commands.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// `take` gets the command that was typed; `output` how it prints.
void add_container_commands(CLI::App& app, Output& output,
                            const std::function<void(ContainerCommand)>& take);

// Adds `service exec`, which has the flags of `exec`.
void add_service_exec(CLI::App& service, Output& output,
                      const std::function<void(ContainerCommand)>& take);

// Adds the command `name`, and possibly a few related ones. If `name` is not a command of
// containers or images, it adds nothing and returns false.
bool add_container_command(CLI::App& app, const std::string& name, Output& output,
                           const std::function<void(ContainerCommand)>& take);

}  // namespace shoal::cli
