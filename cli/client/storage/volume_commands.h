// What the commands of volumes do.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

Status execute_volume_command(Client& client, const Output& output, const VolumeCommand& command,
                              std::string& out);

}  // namespace shoal::cli
