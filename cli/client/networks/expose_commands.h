// `shoal network expose` and `unexpose`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

Status execute_expose_command(Client& client, const Output& output,
                              const NetworkExposeCommand& command, std::string& out);

}  // namespace shoal::cli
