// Decision is one plan of one service, together with what the plan was made from.
//
// decide() plans only the slots that the SlotIndex shows, and gets the result of a plan of all
// slots, or the first kSlotsPerPlan steps of it. It falls back to all slots for a rare step, such
// as a rebalance. Pure. An object is valid until the store changes.
#pragma once

#include <memory>

#include "manager/orchestrator/absences.h"
#include "manager/orchestrator/rooms.h"
#include "manager/orchestrator/slot_homes.h"
#include "manager/orchestrator/slot_index.h"
#include "manager/orchestrator/stop_clocks.h"

namespace shoal::manager {

struct Decision {
  struct Context {
    const Store& store;
    Scheduler& scheduler;
    TaskLoads& loads;
    Absences& absences;
    StopClocks& stops;
    const SummarizeContainer& summarize;
    const Service& service;
    WallTime now;
  };

  Decision(const Context& context, SlotView view);
  Decision(const Decision&) = delete;
  Decision& operator=(const Decision&) = delete;

  const std::vector<const Task*> tasks;  // of the slots that the plan has seen, by ID
  const SlotHomes homes;
  Rooms rooms;
  Surroundings around;
  ServicePlan plan;
};

// Files at most `limit` stale slots.
void file_stale_slots(const Decision::Context& context, SlotIndex& index, size_t limit);
// Files all stale slots, and plans.
std::unique_ptr<Decision> decide(const Decision::Context& context, SlotIndex& index);
// Plans every slot, without an index. This is the slow definition of what decide() returns.
std::unique_ptr<Decision> decide_completely(const Decision::Context& context);

// Files at most `limit` stale slots of a removed service. A narrow view then shows the slots in
// which a task can be forgotten or orphaned, and a few others.
void file_left_over_slots(const Store& store, Absences& absences, SlotIndex& index, WallTime now,
                          size_t limit);

}  // namespace shoal::manager
