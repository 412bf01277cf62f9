// Declares `shoal deploy` and `shoal project`.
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

struct ProjectCommand {
  bool rolls_back = false;  // Otherwise it lists the releases.
  std::string project;      // empty: that of the working directory
  uint32_t release = 0;     // 0: the last good one before the live one
  bool old_secrets = false;
  // These three are as in DeployCommand.
  bool dry_run = false;
  bool yes = false;
  uint32_t wait_seconds = 0;
};

void add_deploy_command(CLI::App& root, Invocation& invocation);
void add_project_commands(CLI::App& root, Invocation& invocation);

}  // namespace shoal::cli
