// The arguments of `network`, and of `attach`, `detach` and `endpoint`.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

void add_network_commands(CLI::App& root, Invocation& invocation);
void add_endpoint_commands(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
