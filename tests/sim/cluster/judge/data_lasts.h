// The database never starts on an empty or an older copy of its rows, and never runs twice. At rest
// exactly one copy is live. That copy has every row, and the database and its reader run on it.
//
// The judge compares the last write to a copy with the last write of the database. It ignores the
// nodes' marks, except to count the copies that `volume ls` would list as live.
#pragma once

#include <vector>

#include "tests/sim/cluster/judge/truth.h"
#include "tests/sim/cluster/ledger.h"

namespace shoal::cluster_sim::judge {

// Returns the hosts whose storage of that name has every row. Those without a mark come first.
std::vector<HostIndex> holders_of(const Rows& rows, Cluster& cluster);
// Whether the rows have been lost with a disk.
bool are_lost(const Rows& rows, Cluster& cluster);

class DataLasts {
 public:
  DataLasts(const Truth& truth, Ledger& ledger, Verdicts& verdicts)
      : truth_(truth), ledger_(ledger), rows_(ledger.rows), verdicts_(verdicts) {}

  void applied(const std::vector<manager::Change>& changes);
  void starting(const Life& life, const Container& container);
  void check_at_rest();

 private:
  void compare(const Life& life, const Container::Mounted& mount);
  void fail(const std::string& kind, const std::string& text);

  const Truth& truth_;
  Ledger& ledger_;
  Rows& rows_;
  Verdicts& verdicts_;
  const Life* writer_ = nullptr;  // the latest
};

}  // namespace shoal::cluster_sim::judge
