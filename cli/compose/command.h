// `shoal compose` acts on the services of a deployed project, and runs Compose for any other one.
#pragma once

#include "cli/client/client.h"
#include "cli/commands/docker_parse.h"

namespace shoal::cli::compose {

// It may replace this process with Compose. `code` receives the exit code of `exec`.
Status execute(Client& client, const DockerCommand& command, std::string& out, int& code);

}  // namespace shoal::cli::compose
