// Cuts a plan down to what one command can carry. The next plan finds the rest. Pure.
#pragma once

#include <vector>

#include "manager/orchestrator/plan_tasks.h"
#include "model/command.h"

namespace shoal::manager {

// The limit of each list in a command, which keeps a log entry far below Raft's limit. No plan
// begins while the commands that await their answers have this many tasks.
inline constexpr size_t kMaxTasksAtOnce = 2000;

// A task may rely on the end of another one, so nothing starts until all stops fit.
void fit_into_one_command(ServicePlan& plan);
// Returns how many of the first tasks one command can carry.
size_t tasks_that_fit(const std::vector<PlacedTask>& tasks);

}  // namespace shoal::manager
