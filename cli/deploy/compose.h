// Compose: runs Docker Compose 2 or later, which reads and builds the project.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/types/time.h"
#include "cli/commands/deploy_parse.h"
#include "cli/deploy/plan/project.h"

namespace shoal::cli::deploy {

// `files` are the values of --file.
std::string project_directory(const std::vector<std::string>& files);

class Compose {
 public:
  // Looks for `docker compose`, and then for `docker-compose`. The error says what to install.
  static Result<Compose> find(const DeployCommand& command);

  // Compose's warnings and errors go to standard error.
  Result<Project> read() const;
  // Returns the keys of all services, including those whose profiles are off.
  Result<std::set<std::string>> all_services() const;
  // Returns those of the variables that the environment or the project's .env sets.
  Result<std::map<std::string, std::string>> variables(const std::set<std::string>& names) const;
  // `show` receives the latest line of the output. After a failure, the end of the output is
  // printed.
  Status build(const Project& project, const std::vector<std::string>& services,
               const std::function<void(const std::string&)>& show) const;

  // Relative paths in the project begin here.
  std::string directory() const;

 private:
  std::vector<std::string> arguments(const std::vector<std::string>& more) const;

  DeployCommand command_;
  std::vector<std::string> program_;
  std::string version_;
  std::string input_;  // the file "-"
};

}  // namespace shoal::cli::deploy
