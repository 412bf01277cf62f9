// Replacer: the steps by which one task of a slot succeeds another. Restarts, updates, drains and
// rebalances all use them. Private to this folder.
//
//   stop-first   Stop the old task, and create the successor as ready. The successor starts when
//                the old task has ended.
//   start-first  Start the successor. Stop the old task when the successor serves.
//   fallback     Start-first is impossible, because the old task holds the only port, place or
//                reservation. Prepare the successor, and only then continue as for stop-first. A
//                successor that cannot be prepared therefore causes no downtime.
//
// An object serves one plan. A ready task stays only as long as each plan asks for it again.
#pragma once

#include <set>
#include <string>

#include "manager/orchestrator/slots.h"

namespace shoal::manager {

class Replacer {
 public:
  // `occupied` are the slots in which a task is still stopping.
  Replacer(const Service& service, const Surroundings& around, const Slots& slots,
           const std::set<SlotKey>& occupied, ServicePlan& plan);

  // Starts the slot's ready task, or else creates a task.
  void start(const Slot& slot, uint32_t attempt);
  // Keeps the slot's ready task, or else creates one if the cluster supports that.
  void prepare(const Slot& slot, uint32_t attempt, std::string note = {});
  // Takes the next step in replacing Slot::old. Slot::fresh must be null or pending. Returns false
  // if the slot's pending task has to go on waiting.
  bool replace(const Slot& slot, uint32_t attempt);
  // Stops the old tasks whose successors serve, and removes the ready tasks that no step needed.
  void finish();

  // Why replace() fell back to stop-first. Empty: it did not.
  const std::string& stop_first_reason() const { return stop_first_reason_; }

 private:
  const Service& service_;
  const Surroundings& around_;
  const Slots& slots_;
  ServicePlan& plan_;
  const bool stops_first_;
  bool frees_room_ = false;  // A slot has a surplus task, whose room another slot can wait for.
  std::set<const Task*> needed_;
  std::string stop_first_reason_;
};

}  // namespace shoal::manager
