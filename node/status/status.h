// Describes this node and what it knows of its cluster.
//
// Thread rule: strand.
#pragma once

#include "node/context.h"
#include "proto/control.pb.h"

namespace shoal::node {

control::StatusResponse describe_status(const Context& c);
std::string status_line(const Context& c);
// Returns the warnings of health::current(), and those that the node's parts hold.
std::vector<HealthWarning> health_warnings(const Context& c);
// Describes this node's manager to the worker's session.
worker::OwnManager own_manager(const Context& c);
// The node must be in a cluster and run its worker.
bool knows_other_managers(const Context& c);

}  // namespace shoal::node
