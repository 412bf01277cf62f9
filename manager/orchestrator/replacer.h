// Replacer: the steps by which one task of a slot succeeds another. Restarts, updates, drains and
// rebalances all use them. Private to this folder.
//
//   stop-first   Create the successor as ready. Stop the old task when the successor has its image
//                and its container. The successor starts when the old task has ended.
//   stable slot  As stop-first, but the ready task is only a trial with temporary addresses. It is
//                removed with the old task, whose addresses then pass to a new task.
//   start-first  Start the successor. Stop the old task when the successor serves.
//   fallback     Start-first is impossible, because the old task holds the only port, place or
//                reservation. Continue as for stop-first.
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
  // Keeps the slot's ready task, or else creates one unless the slot is stable.
  void prepare(const Slot& slot, uint32_t attempt, std::string note = {});
  // Takes the next step in replacing Slot::old. Slot::fresh must be null or pending. Returns false
  // if the slot's pending task has to go on waiting.
  bool replace(const Slot& slot, uint32_t attempt);
  // Stops an old task although its successor has no node yet (port_swaps.h).
  void stop_for_swap(const Task& old);
  // Stops the old tasks whose successors serve, and removes the ready tasks that no step needed.
  void finish();

  // Returns true if a slot has a surplus task, whose room another slot can wait for.
  bool frees_room() const { return frees_room_; }
  // Why replace() fell back to stop-first. Empty: it did not.
  const std::string& stop_first_reason() const { return stop_first_reason_; }

 private:
  void replace_stop_first(const Slot& slot, uint32_t attempt);

  const Service& service_;
  const Surroundings& around_;
  const Slots& slots_;
  ServicePlan& plan_;
  const bool stops_first_;
  const bool stable_;
  bool frees_room_ = false;
  std::set<const Task*> needed_;
  std::string stop_first_reason_;
};

}  // namespace shoal::manager
