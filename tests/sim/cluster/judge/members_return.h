// A member that can reach its cluster comes back without leaving: a healthy host in reach of a
// quorum has a session with it.
#pragma once

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

class MembersReturn {
 public:
  MembersReturn(const Truth& truth, Verdicts& verdicts)
      : truth_(truth), verdicts_(verdicts), clocks_(verdicts) {}

  void check();

 private:
  const Truth& truth_;
  Verdicts& verdicts_;
  Clocks<HostIndex> clocks_;
};

}  // namespace shoal::cluster_sim::judge
