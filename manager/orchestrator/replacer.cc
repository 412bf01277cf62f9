#include "manager/orchestrator/replacer.h"

#include <algorithm>
#include <utility>

#include "manager/orchestrator/placer.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {

Replacer::Replacer(const Service& service, const Surroundings& around, const Slots& slots,
                   const std::set<SlotKey>& occupied, ServicePlan& plan)
    : service_(service),
      around_(around),
      slots_(slots),
      plan_(plan),
      stops_first_(stops_first(service)),
      stable_(parse_slot_labels(service.spec).stable) {
  const auto is_placed = [](const Task* task) { return task != nullptr && !is_pending(*task); };
  for (const auto& [key, slot] : slots) {
    const bool doubled = is_placed(slot.fresh) && slot.old != nullptr;
    if (doubled || (is_placed(slot.current()) && slot.leaves)) frees_room_ = true;
  }
  const auto is_removed = [&](const SlotKey& key) { return !slots.contains(key); };
  frees_room_ = frees_room_ || !plan.remove.empty() || std::ranges::any_of(occupied, is_removed);
}

void Replacer::start(const Slot& slot, uint32_t attempt) {
  if (slot.ready == nullptr || (slot.ready_is_stuck && !slot.leaves)) {
    plan_.create.push_back({slot.key.first, slot.key.second, attempt});
    return;
  }
  if (stable_) return;  // The trial must end first.
  needed_.insert(slot.ready);
  // The ready task may have been given the room of a task that is still stopping.
  if (!slot.leaves) plan_.start.push_back(slot.ready->id);
}

void Replacer::prepare(const Slot& slot, uint32_t attempt, std::string note) {
  if (slot.ready != nullptr) {
    needed_.insert(slot.ready);
  } else if (slot.prepares) {
    plan_.create.push_back({slot.key.first, slot.key.second, attempt, true, std::move(note)});
  }
}

void Replacer::replace_stop_first(const Slot& slot, uint32_t attempt) {
  const Task* ready = slot.ready;
  if (ready == nullptr) {
    return plan_.create.push_back({slot.key.first, slot.key.second, attempt, true});
  }
  const bool prepared = ready->status.state == TaskState::kReady || lacks_address(*ready);
  // The successor could not start before every other task of the slot has ended.
  const bool blocked = slot.leaves || (around_.is_on(*slot.old, NodePhase::kHung)
                                           ? !can_be_left_behind(service_, around_, *slot.old)
                                           : around_.is_on(*ready, NodePhase::kHung));
  const bool stops = prepared && !blocked && !around_.starts_wait;
  if (stops) plan_.stop.push_back(slot.old->id);
  if (!stops || !stable_) needed_.insert(ready);
}

bool Replacer::replace(const Slot& slot, uint32_t attempt) {
  if (stops_first_) {
    replace_stop_first(slot, attempt);
    return true;
  }
  const Room room = around_.room(*slot.old, slot.ready);
  if (room.kind != Room::Kind::kAfterStop) {
    if (slot.fresh != nullptr) return false;
    start(slot, attempt);
    frees_room_ = frees_room_ || room.kind == Room::Kind::kFree;
    return true;
  }
  if (frees_room_ && slot.ready == nullptr && !service_.is_global()) return slot.fresh == nullptr;
  stop_first_reason_ = room.reason;
  if (slot.fresh != nullptr) plan_.remove.push_back(slot.fresh->id);
  prepare(slot, attempt, "the old task stops first (" + room.reason + ")");
  // A task that cannot be prepared, such as for lack of an address, stays pending.
  const bool prepared = slot.ready != nullptr &&
                        (slot.ready->status.state == TaskState::kReady || is_pending(*slot.ready));
  if (prepared || !slot.prepares) plan_.stop.push_back(slot.old->id);
  return true;
}

void Replacer::stop_for_swap(const Task& old) {
  plan_.stop.push_back(old.id);
  if (!stops_first_) stop_first_reason_ = "another service waits for its host-mode port";
}

void Replacer::finish() {
  for (const auto& [key, slot] : slots_) {
    // This also holds if the update was paused after it had created the successor.
    if (slot.old != nullptr && slot.fresh != nullptr && slot.runs()) {
      plan_.stop.push_back(slot.old->id);
    }
    if (slot.ready != nullptr && !needed_.contains(slot.ready)) {
      plan_.remove.push_back(slot.ready->id);
    }
  }
}

}  // namespace shoal::manager
