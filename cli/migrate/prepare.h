// The part of `shoal migrate run` that stops nothing: it copies what the services will need.
#pragma once

#include <map>
#include <string>

#include "cli/migrate/clusters.h"
#include "cli/migrate/migration.h"

namespace shoal::cli::migrate {

// Copies node labels, networks, configs and secrets, unless Shoal has them.
Status copy_cluster_objects(Migration& migration);

// Brings the services' images to their nodes, and has Shoal's managers try each spec. Returns how
// to start each service, by its name.
Result<std::map<std::string, Start>> prepare_services(Migration& migration, const Group& services,
                                                      bool quiet);

}  // namespace shoal::cli::migrate
