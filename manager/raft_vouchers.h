// A manager that was down during a promotion still takes the promoted node for a worker, and
// RaftGuard refuses its links. If that node leads, the manager could never catch up. So it asks the
// managers that it does trust for the current members.
#pragma once

#include <functional>
#include <vector>

#include "base/runtime/strand.h"
#include "manager/api/leader_calls.h"
#include "manager/api/replica.h"

namespace shoal::manager {

using Vouch = std::function<void(const std::vector<NodeId>& members, uint64_t applied_index)>;

// Calls `vouch` on the strand for each peer that answers, with the raft members that the peer knows
// and the index that it has applied. `strand` must outlive the calls.
void ask_peers_for_members(const Replica& replica, LeaderCalls& calls, const Vouch& vouch);

}  // namespace shoal::manager
