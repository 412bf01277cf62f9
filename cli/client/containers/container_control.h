// Runs `shoal rename`, `pause`, `unpause`, `top` and `stats`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

Status execute_container_control(Client& client, const Output& output,
                                 const ContainerControlCommand& command, std::string& out);

}  // namespace shoal::cli
