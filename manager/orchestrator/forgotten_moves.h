// A restored cluster does not know of the moves since its backup, but each move has marked the old
// copy with the node that got the data. These functions follow the marks, and correct the slots'
// records and the service's pin as the move did. Pure.
#pragma once

#include <optional>
#include <set>

#include "manager/store/store.h"
#include "model/container_summary.h"

namespace shoal::manager {

struct ForgottenMove {
  RelocateServices correction;
  // The correction holds only if the stored reports of these nodes are current.
  std::set<NodeId> witnesses;
};

// Returns true if the slot's node has reported a mark on its data, which no later move or choice of
// the operator overrides.
bool has_outdated_home(const Store& store, const SlotRecord& record);

// Returns nothing unless the marks lead to one node that has the live copy. It draws from `rng`
// only if they do.
std::optional<ForgottenMove> find_forgotten_move(const Store& store, const Service& service,
                                                 const SummarizeContainer& summarize, Rng& rng,
                                                 WallTime now);

}  // namespace shoal::manager
