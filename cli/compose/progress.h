// Decides whether a service has stopped or started. Pure.
#pragma once

#include "cli/compose/deployment.h"

namespace shoal::cli::compose {

enum class Goal { kStopped, kStarted, kHealthy, kCompleted };

// Returns the strictest condition with which one of `dependents` waits for the service.
Goal goal_for(const Deployment& deployment, const std::string& key, const Names& dependents);

// Returns an error if further waiting is pointless. `waited` is the time since the request.
Result<bool> has_reached(Goal goal, const Observation& seen, const Names& down_nodes,
                         Duration waited);

}  // namespace shoal::cli::compose
