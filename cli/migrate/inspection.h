// Reads the present facts from both clusters and from every host.
#pragma once

#include "cli/commands/migrate_parse.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::migrate {

// The hosts examine the files of the stacks in `names`, or of the whole Swarm. Only `check` can do
// without a Shoal cluster.
Result<Situation> inspect_fleet(Fleet& fleet, const MigrateCommand& command,
                                const std::vector<std::string>& names);

}  // namespace shoal::cli::migrate
