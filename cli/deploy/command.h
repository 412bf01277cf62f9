// `shoal deploy` runs a Compose project on the cluster. See docs/reference/compose.md.
#pragma once

#include "base/types/result.h"
#include "cli/commands/deploy_parse.h"

namespace shoal::cli {
class Client;
}

namespace shoal::cli::deploy {

Status execute(Client& client, const DeployCommand& command);

}  // namespace shoal::cli::deploy
