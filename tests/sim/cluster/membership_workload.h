// MembershipWorkload carries out the steps of a plan that change who belongs to the cluster. Each
// is a procedure of an operator, who follows docs/recovery.md, waits for results, and repeats a
// command that a power failure has interrupted.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster/engine/blocking_thread.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/run.h"

namespace shoal::cluster_sim {

class MembershipWorkload {
 public:
  MembershipWorkload(Run& run, ActiveFaults& faults) : run_(run), faults_(faults) {}

  Operator::Outcome perform(const Step& step, HostIndex host);
  // Does what is left for an operator once all faults have ended. It runs the world.
  void wind_up();

 private:
  class Procedure;

  Operator::Outcome begin(const std::function<Status(Procedure&)>& work);

  Run& run_;
  ActiveFaults& faults_;
  std::optional<node::membership::Snapshot> backup_;  // the latest
  bool has_steps_ = false;
  bool managers_lost_ = false;  // Since the last recovery, the quorum may have been lost for good.
  std::deque<BlockingThread> threads_;
};

}  // namespace shoal::cluster_sim
