// Reads a cluster and writes its services through the Docker API, the same way for Swarm and Shoal.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/migrate/engine.h"
#include "cli/migrate/plan/situation.h"

namespace shoal::cli::migrate {

// Leaves out the migration's own temporary services.
Result<Cluster> read_cluster(Engine& engine);

// Ends the pauses that a killed command has left.
Status resume_paused_nodes(Engine& engine, const Cluster& cluster);

// Replaces the spec with what `change` makes of the present document, and repeats that if the
// service has changed meanwhile.
using SpecChange = std::function<Result<Value>(const Value& document)>;
Status change_service(Engine& engine, const std::string& id, const SpecChange& change);
Result<Value::Array> tasks_of(Engine& engine, const std::string& service_id);
// Returns the service with exactly that name, or nothing.
Result<std::optional<Value>> find_service(Engine& engine, const std::string& name);
// Removes the service if it has the label of a temporary one.
Status remove_temporary_service(Engine& engine, const std::string& name);

// One service to start, on the nodes where it ran in the other cluster.
struct Start {
  Value spec;
  Value placing_spec;              // stands for `spec` while the placement is temporary
  std::vector<std::string> nodes;  // by slot, with their IDs in this cluster
  uint64_t running = 0;            // how many tasks to wait for
  std::string registry_auth;
  bool replace = false;  // The service exists, and the migration has stopped it.
};

// Creates the services, or continues with those that exist, and waits until their tasks run.
Status start_services(Engine& engine, const Cluster& cluster, const std::vector<Start>& starts);

}  // namespace shoal::cli::migrate
