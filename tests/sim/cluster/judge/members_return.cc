#include "tests/sim/cluster/judge/members_return.h"

#include <algorithm>
#include <optional>

namespace shoal::cluster_sim::judge {

void MembersReturn::check() {
  for (HostIndex index = 0; index < truth_.hosts().size(); ++index) {
    const HostTruth& host = truth_.host(index);
    if (!host.healthy() || host.has_session || !truth_.quorum().holds()) continue;
    if (!host.managed.holds() && !host.stranded) continue;
    const std::optional<Exception> exception =
        host.stranded ? Exception::kNoKnownAddress : truth_.disorder();
    const Instant event = std::max(host.changed, truth_.quorum().began);
    if (!clocks_.overdue(index, event, kTimeToLearn, exception)) continue;
    verdicts_.violation(
        "member/stays-away/" + first_of({truth_.trouble_of_managers(), truth_.trouble_of(index)}),
        host_name(index) + " could reach the managers, but has no session: " +
            truth_.cluster().worker(index)->assembly().session_status().error().message);
  }
  clocks_.end_round();
}

}  // namespace shoal::cluster_sim::judge
