// Describes what one daemon has on its host, small enough to travel in one call.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "cli/migrate/engine.h"

namespace shoal::cli::migrate {

inline constexpr char kServiceLabel[] = "com.docker.swarm.service.name";

// The result has these members:
//
//     SwarmNode, RootDir, RemapsUsers, LoggingDriver
//     Registries          mirrors and insecure registries
//     Volumes             the named ones, with Name, Driver, Options and Mountpoint
//     AnonymousVolumes    how many there are
//     Containers          Name, Service, Running, Networks, Volumes, Binds and AnonymousMounts
//                         (their targets), except for tasks that have ended. For a container of
//                         `compose up`, Compose has Project, Service, Number, and in Anonymous
//                         the names of those volumes by target.
Result<Value> survey_engine(Engine& engine);

// These three take an item of the list of containers.
bool has_stopped(const Value& container);
std::string container_name(const Value& container);
// Returns the label com.docker.compose.KEY if `compose up` has created the container, or "".
std::string compose_label(const Value& container, const std::string& key);

bool is_anonymous_volume(const std::string& name);

// Returns kConflict if a container that has not stopped mounts the volume.
Status check_volume_unused(Engine& engine, const std::string& volume);

// shoald lists no container whose record it cannot read, although that container may still run.
// Returns kConflict if such a container has the volume.
Status check_no_unlisted_user(Engine& shoal, const std::string& volume);

// Waits until no container of these services runs, or with `removed`, until none exists.
Status wait_for_containers(Engine& engine, const std::vector<std::string>& services, bool removed,
                           std::chrono::seconds limit);

// Returns the containers of one service, including those that have stopped.
Result<Value::Array> containers_of_service(Engine& engine, const std::string& service);

}  // namespace shoal::cli::migrate
