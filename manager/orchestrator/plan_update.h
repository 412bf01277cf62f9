// Rolling updates and rollbacks. Private to this folder.
//
// A slot counts against the parallelism from its first step until the update delay has passed since
// its new task began to run or failed. In an update, a slot also counts while its new task is
// monitored, until one new task has outlasted that period. A release that crashes early therefore
// costs one batch. A rollback does not wait for this, because it often ends an outage.
//
// A slot whose new task has no suitable node does not hold up the slots whose successors do have
// room. It does hold up the others, so a mistyped constraint stops no more tasks than the
// parallelism allows.
#pragma once

#include "manager/orchestrator/replacer.h"

namespace shoal::manager {

// The update's message names a task that takes longer than this to start or to stop.
inline constexpr Duration kSlowStep = std::chrono::seconds(30);

// Returns the settings of the update or the rollback that the service is in.
const UpdateConfig& config_of(const Service& service);

// Replaces the tasks of other revisions, and keeps the update's status.
void plan_update(const Service& service, const Surroundings& around, const Slots& slots,
                 WallTime now, Replacer& replacer, ServicePlan& plan);

// Is plan_update() for the one slot of a digest, which gets no new turn. It sets the slot's part in
// the update in `kind`. Returns false if `kind` cannot express that part.
bool digest_update(const Service& service, const Surroundings& around, const Slots& slots,
                   WallTime now, Replacer& replacer, ServicePlan& plan, SlotKind& kind);

// Returns true if the running update still reads this ended task. A slot has at most three.
bool is_record_of_update(const Service& service, const Slot& slot, const Task& task);

}  // namespace shoal::manager
