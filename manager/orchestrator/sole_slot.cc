#include "manager/orchestrator/sole_slot.h"

#include <algorithm>
#include <utility>

#include "manager/orchestrator/decision.h"
#include "model/project_data.h"

namespace shoal::manager {

bool keeps_sole_slot(const ServiceSpec& spec) {
  return spec.mode == ServiceMode::kReplicated && !opts_out_of_data_rules(spec);
}

uint32_t find_sole_slot(const Store& store, const ServiceSpec& spec) {
  if (!keeps_sole_slot(spec)) return 0;
  for (const SlotRecord* record : store.slot_records_of(spec.name)) {
    if (record->sole) return record->slot;
  }
  return 0;
}

uint32_t settled_sole_slot(const Service& service, const Decision& decision) {
  const bool has_data = decision.homes.waits() || decision.homes.has_volumes();
  if (service.spec.mode != ServiceMode::kReplicated || service.spec.replicas != 1 || !has_data ||
      decision.plan.interim || decision.around.parked.replicas != 0) {
    return 0;
  }
  uint32_t slot = 0;
  for (const Task* task : decision.tasks) {
    if (task->desired == TaskState::kRemove) continue;
    if (slot != 0 && slot != task->slot) return 0;
    slot = task->slot;
  }
  return slot;
}

void mark_sole_slot(const Store& store, const std::string& service, uint32_t slot,
                    std::vector<SlotRecord>& changed) {
  if (std::ranges::any_of(changed, [slot](const SlotRecord& each) { return each.slot != slot; })) {
    return;
  }
  const auto stored = store.slot_records().find({service, slot});
  if (changed.empty() && stored == store.slot_records().end()) return;
  SlotRecord record = changed.empty() ? stored->second : changed.front();
  if (record.sole || record.homes.empty()) return;
  record.sole = true;
  changed.clear();
  changed.push_back(std::move(record));
  for (const SlotRecord* other : store.slot_records_of(service)) {
    if (other->sole) changed.emplace_back(*other).sole = false;
  }
}

}  // namespace shoal::manager
