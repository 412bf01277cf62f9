// Runs `shoal events`.
#pragma once

#include <string>

#include "cli/client/client.h"
#include "cli/commands/system_commands.h"

namespace shoal::cli {

// Prints each event as it arrives, until the command's `until` or an error.
Status execute_events_command(Client& client, const EventsCommand& command,
                              const std::string& format);

}  // namespace shoal::cli
