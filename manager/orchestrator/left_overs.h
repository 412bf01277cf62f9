// Ends the tasks that a long absent node or a removed service has left behind. Pure.
#pragma once

#include <optional>
#include <span>

#include "manager/orchestrator/absences.h"
#include "manager/orchestrator/agenda.h"
#include "manager/orchestrator/slot_homes.h"

namespace shoal::manager {

// Reports the tasks of one node as orphaned, or no task if none is due. The agenda wakes the
// service when the next one is.
ReportTasks report_orphans(const Store& store, Absences& absences, Agenda& agenda,
                           std::span<const Task* const> tasks, WallTime now);

// Forgets the ended tasks of a removed service, and records where they ran.
std::optional<Operation> plan_left_overs(const Store& store, const ServiceId& id,
                                         std::span<const Task* const> tasks,
                                         const SummarizeContainer& summarize);

}  // namespace shoal::manager
