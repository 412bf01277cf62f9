// Gives `shoal stack deploy --detach=false` the exit code of its updates. Docker's client reports
// that a service has converged also when it was rolled back.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/commands/docker_parse.h"

namespace shoal::cli {

// Returns the stack's name if the arguments of `docker stack` deploy it and wait for it.
std::optional<std::string> awaited_stack(const std::vector<std::string>& arguments);

// Runs the client, and sets `code` if that fails. Otherwise, it waits for the stack's services that
// were changed meanwhile, and returns an error for those that were rolled back or paused.
Status deploy_and_await_stack(Client& client, const DockerCommand& command,
                              const std::string& stack, int& code);

}  // namespace shoal::cli
