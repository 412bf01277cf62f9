// Gathers the facts for a deployment. It changes nothing.
#pragma once

#include "cli/client/client.h"
#include "cli/deploy/cluster.h"
#include "cli/deploy/compose.h"
#include "cli/deploy/plan/stack.h"
#include "cli/migrate/fleet.h"

namespace shoal::cli::deploy {

// Returns this node's ID, or an error that says how to get to a manager.
Result<std::string> require_manager(Client& client);

// Reads the services, networks, secrets, configs and Compose's containers into `facts`.
Status read_objects(Cluster& cluster, const Project& project, Facts& facts);
// Reads the nodes, and where the project's data is. It needs the objects.
Status read_nodes(Client& client, migrate::Fleet& fleet, const Project& project, Facts& facts);
// Runs a step on every ready node. Returns each node's output by its ID, or null after a failure.
std::map<std::string, Value> ask_nodes(migrate::Fleet& fleet, const Facts& facts,
                                       const Value& step);
// Reads the files and variables that the project refers to.
Status read_inputs(const Compose& compose, const Project& project, Facts& facts);
// Lets the managers compare the stack's secrets and configs with the stored ones.
Status compare_files(Client& client, const Stack& stack, Facts& facts);

}  // namespace shoal::cli::deploy
