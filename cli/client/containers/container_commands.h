// What the commands of containers and images do, and their exit codes: as Docker's.
#pragma once

#include "base/types/result.h"
#include "cli/client/client.h"
#include "cli/commands/container_commands.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// `run` and `exec` end with the exit code of what ran; 125 when it did not get that far, 126 when
// the command cannot be run, 127 when there is none. Such a code is written to `exit_code`; it says
// nothing while that is 0.
Status execute_container_command(Client& client, const Output& output,
                                 const ContainerCommand& command, std::string& out, int& exit_code);

}  // namespace shoal::cli
