// Runs the stock Docker client against the daemon's Docker socket.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/commands/docker_parse.h"

namespace shoal::cli {

// Sets this process's environment such that Docker's clients use the daemon that has `socket`.
Status direct_docker_client(const std::string& socket);

// Replaces this process with the client, so it returns only if that fails. `socket` is the path of
// the control socket.
Error run_docker_client(const DockerCommand& command, const std::string& socket);

}  // namespace shoal::cli
