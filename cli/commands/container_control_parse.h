// Declares `shoal rename`, `pause`, `unpause`, `top` and `stats`.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

// The parsed command and its output flags are stored in `invocation`.
void add_container_control_commands(CLI::App& app, Invocation& invocation);
// `group` is the command `container`, because the top-level `update` changes the cluster.
void add_container_update(CLI::App& group, Invocation& invocation);

}  // namespace shoal::cli
