#include "manager/orchestrator/sole_slot.h"

#include <algorithm>
#include <utility>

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
