// The configuration that is in effect, as a bug report shows it. Like the log, it belongs to the
// process, so that reading it needs no running part of the node. Thread-safe.
#pragma once

#include "api/backend/blocking_routes.h"
#include "node/config/config.h"
#include "node/paths.h"

namespace shoal::node {

// `started` supplies the keys that are read only at the start, and `current` the others.
void record_settings(const Paths& paths, const Config& started, const Config& current);

void add_bugreport_routes(api::BlockingRoutes& routes, const Paths& paths);

}  // namespace shoal::node
