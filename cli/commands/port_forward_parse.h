// The arguments of `shoal port-forward` and `shoal vpn`.
#pragma once

#include <CLI/CLI.hpp>

#include "cli/commands/invocation.h"

namespace shoal::cli {

void add_port_forward_command(CLI::App& root, Invocation& invocation);
void add_vpn_command(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
