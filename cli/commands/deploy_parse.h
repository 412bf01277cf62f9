// Declares `shoal deploy`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace shoal::cli {

struct Invocation;

struct DeployCommand {
  // Compose receives these options as they are.
  std::vector<std::string> files;
  std::vector<std::string> env_files;
  std::vector<std::string> profiles;
  std::string project;

  bool dry_run = false;
  bool prune = false;
  bool yes = false;
  uint32_t wait_seconds = 0;  // 0: as long as each service's settings call for
};

void add_deploy_command(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
