// Declares `tag`, `save`, `push`, `system df`, and `prune` for containers, images and the system.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

// The parsed command and its output flags are stored in `invocation`.
void add_storage_commands(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
