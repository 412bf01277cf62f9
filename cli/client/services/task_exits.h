// Waits until the tasks that a command has removed or replaced no longer run, so that the next
// command can use their files, ports and volumes.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/types/result.h"
#include "cli/client/client.h"
#include "proto/control.pb.h"

namespace shoal::cli {

// The tasks that were told to stop, and whose process may still exist.
struct PendingExits {
  std::vector<std::string> awaited;  // as "TASK on node HOSTNAME"
  std::set<std::string> down_nodes;  // the hostnames of the nodes that cannot confirm an exit
};

// `services` are IDs.
PendingExits pending_exits(const std::set<std::string>& services,
                           const control::ListTasksResponse& tasks,
                           const control::ListNodesResponse& nodes);

// The services may have been removed. A node that is down causes only a warning.
Status await_task_exits(Client& client, const std::set<std::string>& services);

}  // namespace shoal::cli
