// Docker's spellings of commands and flags.
//
// A command in the groups `swarm`, `container`, `image` and `system` is another name for a
// top-level command: `swarm init` is `init`. The group holds only a placeholder, for the help text,
// and respell() replaces the placeholder with its target before CLI11 parses the arguments. The two
// spellings therefore cannot differ.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace shoal::cli {

// Adds the placeholders, and the aliases `list` and `remove` for every `ls` and `rm` in a group.
// Call it after all other commands have been added to `root`.
void add_spellings(CLI::App& root);

// Returns the command that a placeholder stands for, or `command` itself.
const CLI::App& target_of(const CLI::App& command);

struct Respelled {
  std::vector<std::string> arguments;
  // The error message for the first unknown command or flag. Empty if there is none.
  std::string unknown;
  std::string command = "shoal";  // as far as it is known, such as "shoal service ls"
};

// Replaces a grouped command with its target, and `help COMMAND` with `COMMAND --help`. The values
// of flags and the arguments of a container's program stay unchanged.
Respelled respell(const CLI::App& root, const std::vector<std::string>& arguments);

}  // namespace shoal::cli
