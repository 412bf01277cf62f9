// Starts a replicated service on the nodes that have its data and its image.
//
// Neither cluster can be told the node of a slot. But both put a new task on the allowed node with
// the fewest tasks of its service, and neither replaces a task when only the placement changes. The
// service therefore starts with temporary constraints. If it matters which slot is where, it grows
// by one replica at a time, and the other nodes that might get that replica are paused meanwhile.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/migrate/plan/documents.h"

namespace shoal::cli::migrate {

// Every node meets this constraint. It marks a spec whose placement is temporary.
inline constexpr char kPlacingConstraint[] = "node.labels.shoal.migration!=placing";

// Returns whether the service can write to the file systems of its nodes.
bool keeps_local_data(const Value& spec);
// Returns whether its replicas are not interchangeable, and have local data.
bool depends_on_slots(const Value& spec);

struct PlacingStep {
  Value spec;
  std::set<std::string> paused;  // until the step's tasks have their nodes
};

// Returns the steps to take in order before `spec` itself, which may be none. `nodes` has the node
// of each slot, and `all` has every node of the cluster. Returns kUnimplemented if the service
// keeps local data and the steps cannot return each replica to it.
Result<std::vector<PlacingStep>> placing_steps(const Value& spec, std::vector<std::string> nodes,
                                               const std::set<std::string>& all);

}  // namespace shoal::cli::migrate
