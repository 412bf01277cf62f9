// When a service of a stack is removed, the stack's other services reserve its aliases, so that
// these do not resolve to another stack's service. Pure.
//
// The reservation is the label shoal.reserved-names. `service update` keeps labels and a deployment
// replaces them, which is the only difference between the two that Docker's client shows.
#pragma once

#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

// Appends the changed services. Their spec versions stay, so a deployment in progress can go on.
void reserve_names_of(const Store& store, const Service& removed, uint64_t index,
                      std::vector<Change>& changes);

}  // namespace shoal::manager
