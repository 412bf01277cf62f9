// Lets an overlay take a subnet that this host has just given up.
//
// The managers refuse a subnet that overlaps a node's route, and they learn of a removed route
// some seconds late (HostRouteWatch). That would fail `compose down` followed by `stack deploy`.
#pragma once

#include "api/backend/blocking_routes.h"

namespace shoal::node {

// `cluster` creates the networks, and must outlive `routes`.
void add_create_network_route(api::BlockingRoutes& routes, rpc::Handler& cluster);

}  // namespace shoal::node
