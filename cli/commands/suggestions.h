// Error messages for unknown commands and flags. Each message suggests the nearest known name, or
// says that the name belongs to a Docker feature that Shoal lacks.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace shoal::cli {

std::string unknown_command(const CLI::App& group, const std::string& word);
// `flag` includes its dashes.
std::string unknown_flag(const CLI::App& command, const std::string& flag);

// Returns the containers that a parsed top-level command names.
std::vector<std::string> named_containers(const CLI::App& command);

}  // namespace shoal::cli
