// A member that can reach its cluster comes back without leaving: a healthy host in reach of a
// quorum has a session with it. Former managers in reach of a recovered cluster yield, or warn.
#pragma once

#include "tests/sim/cluster/judge/truth.h"

namespace shoal::cluster_sim::judge {

class MembersReturn {
 public:
  MembersReturn(const Truth& truth, Verdicts& verdicts)
      : truth_(truth), verdicts_(verdicts), clocks_(verdicts), splits_(verdicts) {}

  void check();

 private:
  void check_former_leader(HostIndex index);

  const Truth& truth_;
  Verdicts& verdicts_;
  Clocks<HostIndex> clocks_;
  Clocks<HostIndex> splits_;
};

}  // namespace shoal::cluster_sim::judge
