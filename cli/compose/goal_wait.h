// Waits until a service has stopped or started.
#pragma once

#include "cli/client/client.h"
#include "cli/compose/progress.h"
#include "cli/deploy/cluster.h"

namespace shoal::cli::compose {

Result<Names> read_down_nodes(Client& client);
int64_t grace_seconds(const services::Service& service);

// The request was made at `began`. A `limit` of zero is derived from the goal, as it always is for
// a stop.
Status await_goal(Client& client, deploy::Cluster& cluster, const std::string& service, Goal goal,
                  Instant began, Duration limit);

}  // namespace shoal::cli::compose
