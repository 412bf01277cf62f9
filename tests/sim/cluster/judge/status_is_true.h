// Status is true. After 75 s, a task that has ended is not counted as running, unless a warning
// says that its node's state is unknown. Without a quorum there is no status to read.
#pragma once

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

class StatusIsTrue {
 public:
  StatusIsTrue(const Truth& truth, Verdicts& verdicts)
      : truth_(truth), verdicts_(verdicts), clocks_(verdicts) {}

  void check();

 private:
  void check(const ServiceFacts& service, const ManagerDaemon& leader);
  bool is_warned_of(const Life& life, const ManagerDaemon& leader) const;

  const Truth& truth_;
  Verdicts& verdicts_;
  Clocks<manager::TaskId> clocks_;
};

}  // namespace shoal::cluster_sim::judge
