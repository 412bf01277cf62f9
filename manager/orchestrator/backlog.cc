#include "manager/orchestrator/backlog.h"

#include <algorithm>
#include <utility>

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
    const bool waits = is_pending(*task) && task->desired == TaskState::kRunning;
    slot.lone = !std::exchange(slot.used, true) && waits ? task : nullptr;
    slot.outdated = task->revision != service.revision;
    const bool goes = task->desired == TaskState::kRemove ||
                      (slot.outdated && (service.is_job() || is_pending(*task)));
    slot.counts = slot.counts || !goes;
  }
  return slots;
}

// This follows plan_tasks(): the highest numbers go first, and pending tasks go before others
// unless the slots are stable.
std::vector<TaskId> find_surplus(const Service& service, const std::vector<Census>& slots) {
  const bool stable = parse_slot_labels(service.spec).stable;
  auto count = static_cast<size_t>(std::ranges::count(slots, true, &Census::counts));
  std::vector<TaskId> surplus;
  for (auto slot = slots.rbegin(); slot != slots.rend(); ++slot) {
    const bool excess = slot->counts && count > service.spec.replicas;
    if (excess && (stable || slot->lone != nullptr)) --count;
    if (slot->lone != nullptr && (excess || slot->outdated)) surplus.push_back(slot->lone->id);
    if (surplus.size() == kBacklogWindow) break;
  }
  return surplus;
}

}  // namespace

Backlog split_backlog(const Service& service, std::vector<const Task*> tasks, Rng& rng) {
  Backlog backlog;
  backlog.tasks = std::move(tasks);
  if (service.is_global() || backlog.tasks.size() <= kBacklogWindow) return backlog;
  const std::vector<Census> slots = take_census(service, backlog.tasks);
  const auto is_lone = [](const Census& slot) { return slot.lone != nullptr; };
  const auto lone = static_cast<size_t>(std::ranges::count_if(slots, is_lone));
  if (lone <= kBacklogWindow) return backlog;
  backlog.surplus = find_surplus(service, slots);
  if (!backlog.surplus.empty()) {
    backlog.tasks.clear();
    return backlog;
  }
  backlog.parked.resize(slots.size());
  backlog.parked_count = lone - kBacklogWindow;
  size_t position = rng.below(lone);
  for (size_t number = 0; number < slots.size(); ++number) {
    if (is_lone(slots[number])) backlog.parked[number] = position++ % lone >= kBacklogWindow;
  }
  std::erase_if(backlog.tasks, [&parked = backlog.parked](const Task* task) {
    return task->slot < parked.size() && parked[task->slot];
  });
  return backlog;
}

}  // namespace shoal::manager
