// Stores the slot records that the leader has computed, and bounds their number.
#include <algorithm>

#include "manager/store/store.h"

namespace shoal::manager {

std::vector<const SlotRecord*> Store::slot_records_of(const std::string& service) const {
  std::vector<const SlotRecord*> out;
  for (auto it = slot_records_.lower_bound({service, 0});
       it != slot_records_.end() && it->first.first == service; ++it) {
    out.push_back(&it->second);
  }
  return out;
}

const Service* Store::service_named(const std::string& name) const {
  const auto found = service_names_.find(name);
  return found == service_names_.end() ? nullptr : service(found->second);
}

Result<Store::Plan> Store::plan(const RecordSlots& op, const Context& context) const {
  for (const SlotRecord& record : op.slots) {
    const auto stored = slot_records_.find({record.service, record.slot});
    if (record.version == (stored == slot_records_.end() ? 0 : stored->second.version)) continue;
    return conflict("the record of slot " + record.service + "." + std::to_string(record.slot) +
                    " was changed by another request: try again");
  }
  Plan result;
  plan_slots(op.slots, context, result);
  return result;
}

void Store::plan_slots(const std::vector<SlotRecord>& slots, const Context& context,
                       Plan& plan) const {
  for (SlotRecord record : slots) {
    const auto stored = slot_records_.find({record.service, record.slot});
    record.version = context.index;
    if (!record.empty()) {
      plan.changes.push_back({std::move(record), false});
    } else if (stored != slot_records_.end()) {
      plan.changes.push_back({stored->second, true});
    }
  }
}

void Store::erase_surplus_slots(std::vector<Change>& changes) {
  const auto matters = [](const Change& change) {
    return change.removed ? std::holds_alternative<Service>(change.object)
                          : std::holds_alternative<SlotRecord>(change.object);
  };
  if (slot_records_.size() <= kMaxSlotRecords || std::ranges::none_of(changes, matters)) return;
  std::vector<const SlotRecord*> unused;
  for (const auto& [key, record] : slot_records_) {
    if (!service_names_.contains(record.service)) unused.push_back(&record);
  }
  // Records without a volume go first, and then those that were written longest ago.
  std::ranges::stable_sort(unused, {}, [](const SlotRecord* record) {
    const auto has_volumes = [](const RecordedHome& home) { return !home.volumes.empty(); };
    return std::pair(std::ranges::any_of(record->homes, has_volumes), record->version);
  });
  unused.resize(std::min(unused.size(), slot_records_.size() - kMaxSlotRecords));
  for (const SlotRecord* record : unused) {
    changes.push_back({*record, true});
    commit(changes.back());
  }
}

void Store::put(const SlotRecord& record) { slot_records_[{record.service, record.slot}] = record; }

void Store::erase(const SlotRecord& record) { slot_records_.erase({record.service, record.slot}); }

}  // namespace shoal::manager
