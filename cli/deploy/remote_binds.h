// With -H, a project's files are on this machine, whereas its binds refer to a node's paths.
#pragma once

#include "cli/deploy/plan/plan.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::deploy {

// Keeps a bind such as /etc/passwd from becoming a copy of this machine's file.
void forget_system_files(const Project& project, Facts& facts);

// Refuses each new bind of a local path that the service's node lacks. Returns a risk for each
// bind in the project's directory whose files differ on a node.
std::vector<DataRisk> check_remote_binds(migrate::Fleet& fleet, const Facts& facts, Stack& stack);

}  // namespace shoal::cli::deploy
