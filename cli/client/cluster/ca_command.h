// Runs `shoal ca`.
#pragma once

#include <string>
#include <vector>

#include "cli/client/client.h"
#include "cli/commands/ca_commands.h"

namespace shoal::cli {

struct CaProgress {
  std::vector<std::string> lines;
  bool done = false;
};
// A rotation needs every node to get a new certificate. After that, it is done when every node that
// is not down has stopped trusting the old root.
CaProgress ca_progress(const control::InspectCaResponse& state);

Status execute_ca_command(Client& client, const CaCommand& command, std::string& out);

}  // namespace shoal::cli
