// Decides what a rollback does with one group of services.
#pragma once

#include <vector>

#include "cli/migrate/plan/translation.h"

namespace shoal::cli::migrate {

struct Return {
  bool needed = false;  // Some of the group's services or volumes have begun to move.
  Group to_remove;      // Shoal's services
  Group leaving;        // Swarm's services whose containers in Shoal must be gone
  // Swarm's services in the phase kReturning, with the nodes on which they last ran in Shoal.
  std::vector<Service> to_start;
  Remarks remarks;
};

// `situation` has a Shoal cluster.
Return plan_return(const Situation& situation, const Scope& scope, const Group& group);

}  // namespace shoal::cli::migrate
