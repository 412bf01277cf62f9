// Adds `info`, `version`, `port` and `image inspect` to the command tree.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

// The parsed command is stored in `invocation`, which must outlive `root`.
void add_system_commands(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
