// What died is replaced. With a quorum and a healthy node that fits, a service that may restart and
// has no lasting storage serves again within 75 s.
#pragma once

#include <vector>

#include "tests/sim/cluster/judge/outages.h"

namespace shoal::cluster_sim::judge {

class DeadIsReplaced {
 public:
  DeadIsReplaced(const Outages& outages, Verdicts& verdicts)
      : outages_(outages), verdicts_(verdicts), clocks_(verdicts) {}

  void check(const std::vector<Outage>& found);

 private:
  const Outages& outages_;
  Verdicts& verdicts_;
  Clocks<manager::ServiceId> clocks_;
};

}  // namespace shoal::cluster_sim::judge
