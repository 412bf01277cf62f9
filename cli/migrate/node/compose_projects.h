// The facts about Compose projects on one host that `shoal deploy` needs before it takes over data.
#pragma once

#include <string>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

// Returns the names of the project's containers that dockerd starts at boot even after a stop.
Result<Value> containers_started_at_boot(Engine& docker, const std::string& project);

// Gives them the policy `unless-stopped`, which still restarts them if the user returns to Docker.
Status keep_stopped_at_boot(Engine& docker, const std::string& project);

// Returns the directories of Docker's named volumes by name, without asking dockerd.
Value volumes_on_disk(const std::string& daemon_json);

// Finds the running containers of other projects that write to the storage of a service of the
// same name. `wanted` has Project, Directory, and Services, which lists each service's paths and
// volumes. The items of the result have Service, Storage, Project, and SameDirectory if Compose
// has started the container from Directory, or from a directory that has lost its name.
Result<Value::Array> find_writers(Engine& engine, const Value& wanted);

}  // namespace shoal::cli::migrate
