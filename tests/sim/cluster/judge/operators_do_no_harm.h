// Operators do no harm. A drain, a scale-down to one or more replicas, or a start-first update does
// not take a service down for longer than 75 s, if another node fits. That holds for a service that
// may restart and has no lasting storage.
#pragma once

#include <optional>
#include <vector>

#include "tests/sim/cluster/judge/outages.h"

namespace shoal::cluster_sim::judge {

class OperatorsDoNoHarm {
 public:
  OperatorsDoNoHarm(const Truth& truth, const Outages& outages, Verdicts& verdicts)
      : truth_(truth), outages_(outages), verdicts_(verdicts), clocks_(verdicts) {}

  void check(const std::vector<Outage>& found);

 private:
  bool kept_doubtful_task(const Outage& outage) const;
  std::optional<Exception> exception_for(const Outage& outage) const;

  const Truth& truth_;
  const Outages& outages_;
  Verdicts& verdicts_;
  Clocks<manager::ServiceId> clocks_;
};

}  // namespace shoal::cluster_sim::judge
