// Waits for a service to converge and for its former tasks to exit, and shows its progress.
#pragma once

#include <string>

#include "base/types/result.h"
#include "cli/client/client.h"
#include "cli/commands/invocation.h"

namespace shoal::cli {

// Prints and clears `out` first. `rollback`: the user asked for a rollback, so that is no failure.
// `forced` is as in ServiceProgress. Ctrl-C ends the program, but not the update.
Status follow_service(Client& client, const Output& output, const std::string& service,
                      bool rollback, std::string& out, bool forced = false);

}  // namespace shoal::cli
