// A Baseline records what users had made when a new cluster was forced or restored. Former managers
// compare their own state with it, to learn whether they hold a user's change that the new cluster
// lacks. Changes that Shoal makes by itself, such as node status, tasks, certificates and gossip
// keys, do not count. Pure.
//
// Managers of different versions compare these fingerprints, so their inputs must never change.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "manager/store/store.h"

namespace shoal::manager {

struct Baseline {
  std::set<uint64_t> contents;  // fingerprints of objects with their settings
  std::set<uint64_t> objects;   // fingerprints of the objects whose removal is a user's change
};

Baseline baseline_of(const Store& store);

// Combines the baselines from before and after the uncommitted end of a log. The former managers
// may have committed any part of that end, so neither state is news to the new cluster.
Baseline either_of(const Baseline& before, const Baseline& after);

// Describes each user's change that `store` holds and `baseline` lacks, such as `secret "db"`.
std::vector<std::string> changes_beyond(const Baseline& baseline, const Store& store);

// Returns the time of the last user's change that has left its time in `store`.
WallTime last_user_change(const Store& store);

}  // namespace shoal::manager
