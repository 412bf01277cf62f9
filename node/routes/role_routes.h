// Makes a promotion or a demotion return when the node answers commands in its new role.
//
// The managers only store the role. The node then renews its certificate, and joins raft or drops
// its copy of the state. The manager that took the request asks the node until that is over.
#pragma once

#include "api/backend/blocking_routes.h"

namespace shoal::node {

struct Context;

// `context` must outlive `routes`.
void add_role_routes(api::BlockingRoutes& routes, Context& context);

}  // namespace shoal::node
