// Serves proto/agent_migration.proto. The daemon finds this host's dockerd and runs the command
// line, which does the work. A step's input and output can be secret, so they stay in memory.
#pragma once

#include <string>

#include "api/backend/blocking_routes.h"
#include "node/paths.h"

namespace shoal::node {

// `dockerd_socket` is the value of dockerd-socket, or empty.
void add_migration_route(api::BlockingRoutes& routes, const Paths& paths,
                         const std::string& dockerd_socket);

}  // namespace shoal::node
