#include "cli/commands/node_flag.h"

#include <algorithm>

#include "base/types/strings.h"

namespace shoal::cli {
namespace {

// api/backend/node_calls.cc lists the methods that these may call.
constexpr char kCommandsOnNodes[] =
    "attach commit container/update cp kill network/connect network/disconnect pause port rename "
    "restart rm start stats stop top unpause wait";

void add_node_flags_below(CLI::App& group, const std::string& path, Invocation& invocation) {
  for (CLI::App* command : group.get_subcommands([](CLI::App*) { return true; })) {
    const std::string name = path + command->get_name();
    if (name == "container" || name == "network") {
      add_node_flags_below(*command, name + "/", invocation);
    } else if (std::ranges::contains(split(kCommandsOnNodes, ' '), name)) {
      add_node_flag(command, invocation.node);
    }
  }
}

}  // namespace

CLI::Option* add_node_flag(CLI::App* command, std::string& node) {
  return command->add_option("--node", node, "Hostname or ID of the node to use (on a manager)")
      ->check([](const std::string& name) { return name.empty() ? "the value is empty" : ""; });
}

void add_node_flags(CLI::App& root, Invocation& invocation) {
  add_node_flags_below(root, "", invocation);
}

}  // namespace shoal::cli
