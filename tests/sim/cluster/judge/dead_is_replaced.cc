#include "tests/sim/cluster/judge/dead_is_replaced.h"

namespace shoal::cluster_sim::judge {

void DeadIsReplaced::check(const std::vector<Outage>& found) {
  for (const Outage& outage : found) {
    if (outage.cause != Outage::Cause::kDeath) continue;
    if (outage.began == verdicts_.now()) verdicts_.saw("a service loses its last task");
    if (clocks_.overdue(outage.service->stored.id, outages_.last_event(outage),
                        kOutageLimit + outages_.configured_delay(outage),
                        outages_.exception_for(outage))) {
      verdicts_.violation("replace/" + outages_.circumstance(outage), outages_.describe(outage));
    }
  }
  clocks_.end_round();
}

}  // namespace shoal::cluster_sim::judge
