// The flag --node of the commands that act on one node's containers.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "cli/commands/invocation.h"

namespace shoal::cli {

CLI::Option* add_node_flag(CLI::App* command, std::string& node);
// Gives the flag to those commands of `root` whose calls Client passes on to Invocation::node.
void add_node_flags(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
