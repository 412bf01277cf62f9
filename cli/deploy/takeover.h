// Takeover: asks the nodes about the data that a project has from before its deployment, in Docker
// Engine or under another name, and has them copy Docker's volumes. The nodes run steps of
// `shoal migrate` for that. plan/docker_copies.h and plan/second_servers.h have the decisions.
#pragma once

#include <string>

#include "cli/deploy/plan/second_servers.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::deploy {

ProjectDirectory identify_directory(const std::string& path);

class Takeover {
 public:
  Takeover(migrate::Fleet& fleet, const Facts& facts) : fleet_(fleet), facts_(facts) {}

  // Adds copies, risks, warnings and refusals to the plan, and changes nothing.
  void examine(Plan& plan, const ProjectDirectory& directory);
  Status keep_stopped(const std::string& project, const DockerRestarts& planned);
  // The node completes the copy even if this process is killed.
  Status copy(const VolumeCopy& planned);

 private:
  Result<Value> ask(const std::string& node, const char* step, const Value& input);

  migrate::Fleet& fleet_;
  const Facts& facts_;
};

}  // namespace shoal::cli::deploy
