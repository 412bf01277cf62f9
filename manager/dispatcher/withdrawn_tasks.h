// The leader's use of the withdrawals that it hears by gossip (model/withdrawal.h). Pure.
//
//   - A node reports its tasks itself while its session works. An end therefore counts only if
//     the node is down, is excused by a leader that is behind, or has not answered a probe of its
//     session. The probe also keeps a clone from ending the tasks of the original.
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

// The defaults describe a session that works.
struct SessionEvidence {
  std::function<bool(const NodeId&)> is_excused = [](const NodeId&) { return false; };
  // Probes the node's session. Returns true if an earlier probe is still unanswered.
  std::function<bool(const NodeId&)> fails_probe = [](const NodeId&) { return false; };
};

// Returns at most one command for each node. A later call returns whatever is still missing.
std::vector<ReportTasks> report_withdrawn_tasks(const Store& store, const Withdrawals& withdrawals,
                                                const SummarizeContainer& summarize, WallTime now,
                                                const SessionEvidence& sessions = {});

}  // namespace shoal::manager
