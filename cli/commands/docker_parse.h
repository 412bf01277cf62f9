// Declares `shoal stack`, `compose` and `build`, whose arguments belong to the Docker client.
#pragma once

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace shoal::cli {

struct DockerCommand {
  std::string name;  // "stack", "compose" or "build"
  std::vector<std::string> arguments;
};

// Parsing one of these commands calls no callback: see split_docker_command().
void add_docker_commands(CLI::App& root);
bool is_docker_command(const std::string& name);

// Moves everything after such a command out of `arguments`, so that CLI11 cannot interpret
// it. The name is empty for any other command. A lone --help stays, and shows Shoal's help.
DockerCommand split_docker_command(std::vector<std::string>& arguments);

}  // namespace shoal::cli
