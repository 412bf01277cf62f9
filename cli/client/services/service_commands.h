// What the commands of services do.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// What changes a service prints at once, as it goes, until the service has become so; Ctrl-C ends
// the watching and not the change.
Status execute_service_command(Client& client, const Output& output, const ServiceCommand& command,
                               std::string& out);

}  // namespace shoal::cli
