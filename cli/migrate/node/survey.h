// Describes what one daemon has on its host, small enough to travel in one call.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

// The result has these members:
//
//     SwarmNode, RootDir, RemapsUsers, LoggingDriver
//     Registries          mirrors and insecure registries
//     Volumes             the named ones, with Name, Driver, Options and Mountpoint
//     AnonymousVolumes    how many there are
//     Containers          Name, Service, Running, Networks, Volumes, Binds and AnonymousMounts
//                         (their targets), except for tasks that have ended
Result<Value> survey_engine(Engine& engine);

bool is_anonymous_volume(const std::string& name);

// Returns kConflict if a container that has not stopped mounts the volume.
Status check_volume_unused(Engine& engine, const std::string& volume);

// Waits until no container of these services runs, or with `removed`, until none exists.
Status wait_for_containers(Engine& engine, const std::vector<std::string>& services, bool removed,
                           std::chrono::seconds limit);

// Returns the containers of one service, including those that have stopped.
Result<Value::Array> containers_of_service(Engine& engine, const std::string& service);

}  // namespace shoal::cli::migrate
