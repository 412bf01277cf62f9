#include "manager/orchestrator/backlog.h"

#include <algorithm>
#include <utility>

#include "manager/orchestrator/placer.h"
#include "manager/orchestrator/slots.h"
#include "model/rules/service_rules.h"
#include "model/settings/service_labels.h"

namespace shoal::manager {
namespace {

struct Census {
  const Task* lone = nullptr;  // the slot's only task, if that is pending
  bool used = false;
  bool counts = false;  // The slot is one of the service's replicas.
  bool outdated = false;
};

// Returns an entry for each slot number. A slot gets the lowest free number, so these are small.
std::vector<Census> take_census(const Service& service, const std::vector<const Task*>& tasks) {
  std::vector<Census> slots;
  for (const Task* task : tasks) {
    if (task->slot > kMostReplicas) continue;
    if (task->slot >= slots.size()) slots.resize(task->slot + 1);
    Census& slot = slots[task->slot];
    const bool waits = is_pending(*task) && task->desired == TaskState::kRunning &&
                       task->status.reason != TaskReason::kSlotWaits;
    slot.lone = !std::exchange(slot.used, true) && waits ? task : nullptr;
    slot.outdated = task->revision != service.revision;
    const bool goes = task->desired == TaskState::kRemove ||
                      (slot.outdated && (service.is_job() || is_pending(*task)));
    slot.counts = slot.counts || !goes;
  }
  return slots;
}

}  // namespace

std::optional<SlotKind> backlog_kind(const Store& store, const Service& service,
                                     std::span<const Task* const> tasks) {
  if (service.is_global() || tasks.size() != 1) return std::nullopt;
  const Task& task = *tasks.front();
  if (!is_pending(task) || task.desired != TaskState::kRunning ||
      task.revision != service.revision || !task.move_to.empty() ||
      task.status.reason == TaskReason::kSlotWaits ||
      store.slot_records().contains({service.spec.name, task.slot})) {
    return std::nullopt;
  }
  return SlotKind{
      .replica = true, .backlog = true, .at_work = true, .pending = reason_to_wait(task)};
}

Standing backlog_standing(const Service& service, uint32_t slot) {
  return {slot, parse_slot_labels(service.spec).stable ? 0 : kWorthOfUnstarted};
}

// This follows plan_tasks(): the highest numbers go first, and pending tasks go before others
// unless the slots are stable. It leaves the slots that wait for their data to that function.
std::vector<TaskId> find_surplus(const Service& service, const std::vector<const Task*>& tasks,
                                 uint32_t sole_slot) {
  if (service.is_global()) return {};
  std::vector<Census> slots = take_census(service, tasks);
  const auto is_lone = [](const Census& slot) { return slot.lone != nullptr; };
  if (static_cast<size_t>(std::ranges::count_if(slots, is_lone)) <= kBacklogWindow) return {};
  const bool stable = parse_slot_labels(service.spec).stable;
  auto count = static_cast<size_t>(std::ranges::count(slots, true, &Census::counts));
  if (sole_slot < slots.size()) slots[sole_slot] = {};
  std::vector<TaskId> surplus;
  for (auto slot = slots.rbegin(); slot != slots.rend(); ++slot) {
    const bool excess = slot->counts && count > service.spec.replicas;
    if (excess && (stable || slot->lone != nullptr)) --count;
    if (slot->lone != nullptr && (excess || slot->outdated)) surplus.push_back(slot->lone->id);
    if (surplus.size() == kBacklogWindow) break;
  }
  return surplus;
}

}  // namespace shoal::manager
