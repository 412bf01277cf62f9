// The output of `service rebalance`: its plan, and how far its moves are. No I/O.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "base/types/time.h"
#include "cli/client/maintenance/task_handover.h"

namespace shoal::cli {

// Lists the moves, the tasks that stay, and the nodes that can get no tasks.
std::string rebalance_plan_text(const control::RebalanceServicesResponse& plan,
                                const control::ListNodesResponse& nodes, bool dry_run);
// Returns one object with the arrays "Moves" and "Stays".
std::string rebalance_plan_json(const control::RebalanceServicesResponse& plan);

class RebalanceProgress {
 public:
  // The new tasks must all run for `monitor` before the rebalance counts as done.
  RebalanceProgress(control::RebalanceServicesResponse plan, Duration monitor)
      : plan_(std::move(plan)), monitor_(monitor) {}

  // `slots` holds the tasks of the plan's services. `down` holds the IDs of nodes that are down.
  HandoverReport look(const SlotTasks& slots, const std::set<std::string>& down, Instant now);

 private:
  const control::RebalanceServicesResponse plan_;
  const Duration monitor_;
  std::optional<Instant> stable_since_;
};

}  // namespace shoal::cli
