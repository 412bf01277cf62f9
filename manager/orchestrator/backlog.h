// A service may have 100,000 pending tasks, but a plan must be far shorter than a Raft heartbeat.
//
// The backlog consists of the pending tasks that are alone in their slots. They are all alike, so
// even a plan of all slots sees only a window of them (slot_index.h). Those that are no longer
// wanted are removed without a plan. These functions are pure.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "manager/orchestrator/plan_tasks.h"
#include "manager/store/store.h"

namespace shoal::manager {

inline constexpr size_t kBacklogWindow = 2000;

// `tasks` are those of one slot. Returns nothing unless the slot belongs to the backlog.
std::optional<SlotKind> backlog_kind(const Store& store, const Service& service,
                                     std::span<const Task* const> tasks);

// Returns the standing of a slot of the backlog.
Standing backlog_standing(const Service& service, uint32_t slot);

// `tasks` are all tasks of the service. Returns at most kBacklogWindow tasks to remove, and none if
// the backlog fits into one plan. It spares the task of `sole_slot` (sole_slot.h).
std::vector<TaskId> find_surplus(const Service& service, const std::vector<const Task*>& tasks,
                                 uint32_t sole_slot);

}  // namespace shoal::manager
