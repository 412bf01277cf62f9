// The leader's use of the withdrawals that it hears by gossip (model/withdrawal.h). Pure.
//
//   - A node with a session reports its tasks itself, so only those of a down node count, and
//     those of a node that a leader excuses because it is behind.
//   - The exception is a lost task, whose exit code nobody knows. It has ended if its service
//     would restart it after any exit.
//   - A task with lasting storage never ends by gossip, and neither does one that may still run.
//     It is marked as unseen, so that its eviction is not undone.
#pragma once

#include <functional>
#include <vector>

#include "manager/store/store.h"
#include "model/container_summary.h"
#include "model/withdrawal.h"

namespace shoal::manager {

// Returns at most one command for each node. A later call returns whatever is still missing.
std::vector<ReportTasks> report_withdrawn_tasks(
    const Store& store, const Withdrawals& withdrawals, const SummarizeContainer& summarize,
    WallTime now, const std::function<bool(const NodeId&)>& is_excused = nullptr);

}  // namespace shoal::manager
