// Runs the stock Docker client against the daemon's Docker socket.
#pragma once

#include <string>

#include "base/types/error.h"
#include "cli/commands/docker_parse.h"

namespace shoal::cli {

// Replaces this process with the client, so it returns only if that fails. `socket` is the path of
// the control socket.
Error run_docker_client(const DockerCommand& command, const std::string& socket);

}  // namespace shoal::cli
