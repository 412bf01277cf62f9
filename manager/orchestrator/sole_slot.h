// A sole replica can be in any slot, because a scale-down leaves gaps. Its data belongs to that
// slot, so the slot's record is marked (SlotRecord::sole). The marked slot is the first to be added
// and the last to be removed, also in a later service of the same name. Pure.
#pragma once

#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

struct Decision;

// Returns false for a job, a global service, and a service that opts out of the rules for data.
bool keeps_sole_slot(const ServiceSpec& spec);
// Returns the marked slot, or 0 if the service keeps none. It reads all records of the service.
uint32_t find_sole_slot(const Store& store, const ServiceSpec& spec);
// Returns the slot of a sole replica with data, or 0. A scale-down must have chosen that slot.
uint32_t settled_sole_slot(const Service& service, const Decision& decision);
// Moves the mark to `slot`, if that has a home. `changed` are the records that a command writes.
// The mark waits for a later command while those include another slot's.
void mark_sole_slot(const Store& store, const std::string& service, uint32_t slot,
                    std::vector<SlotRecord>& changed);

}  // namespace shoal::manager
