// Declares `doctor`, `why`, `flows`, `ui` and `bugreport`.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

// The parsed command and its output flags are stored in `invocation`.
void add_diagnose_commands(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
