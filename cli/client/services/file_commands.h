// Carries out the commands of secrets and configs.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// What is to be printed goes to `out`.
Status execute_file_command(Client& client, const Output& output, const FileCommand& command,
                            std::string& out);

}  // namespace shoal::cli
