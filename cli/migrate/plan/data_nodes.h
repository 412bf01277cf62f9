// Finds the node that has each replica's data, even if no task runs.
//
// A running task shows its node. Otherwise the node in the service's record counts, unless a task
// of Shoal has written more recently on another node. Without a record, the latest write decides.
#pragma once

#include <string>
#include <vector>

#include "cli/migrate/plan/situation.h"

namespace shoal::cli::migrate {

// The label shoal.data-nodes has room for this many slots.
inline constexpr size_t kMaxDeclaredSlots = 120;

// Returns the highest slot that has a volume of its own on some host, or 0.
uint64_t count_slots(const Service& service, const Situation& situation);

// Returns the Swarm's ID of an answering node for each slot, or an empty string where none is
// known. The list may be longer than the number of replicas.
std::vector<std::string> locate_data(const Service& service, const Situation& situation);
// Returns the nodes on which to start the first `count` replicas, for placing_steps().
std::vector<std::string> starting_nodes(const Service& service, const Situation& situation,
                                        size_t count);

}  // namespace shoal::cli::migrate
