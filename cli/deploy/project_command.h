// `shoal project history` and `shoal project rollback`. Neither needs the project's files.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {
class Client;
}

namespace shoal::cli::deploy {

Status execute(Client& client, const Output& output, const ProjectCommand& command,
               std::string& out);

}  // namespace shoal::cli::deploy
