#include "tests/sim/cluster/judge/members_return.h"

#include <algorithm>
#include <optional>

namespace shoal::cluster_sim::judge {

namespace {

constexpr Duration kSplitLimit = 45s;

}  // namespace

void MembersReturn::check() {
  for (HostIndex index = 0; index < truth_.hosts().size(); ++index) {
    const HostTruth& host = truth_.host(index);
    if (!host.healthy() || host.session.holds() || !truth_.quorum().holds()) continue;
    if (host.cut_off.holds() && !host.stranded) continue;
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
  for (HostIndex index = 0; index < truth_.hosts().size(); ++index) check_former_leader(index);
  splits_.end_round();
}

void MembersReturn::check_former_leader(HostIndex index) {
  Cluster& cluster = truth_.cluster();
  const ManagerDaemon* const former = cluster.manager(index);
  const ManagerDaemon* const leader = cluster.leader();
  if (former == nullptr || leader == nullptr || !former->is_leader() ||
      former->generation() == leader->generation()) {
    return;
  }
  const HostIndex other = leader->process().host();
  if (!truth_.host(index).healthy() || !truth_.host(other).healthy() ||
      !truth_.passes(index, other, kClusterPort) || !truth_.passes(index, other, kGossipPort) ||
      std::ranges::count(former->process().warnings(), WarningCode(Code::kClusterSplit),
                         &HealthWarning::code) > 0) {
    return;
  }
  std::optional<Exception> exception;
  if (former->store().cluster()->gossip_keys != leader->store().cluster()->gossip_keys) {
    exception = Exception::kOutdatedKeys;
  }
  if (truth_.heavy_loss().holds()) exception = Exception::kHeavyLoss;
  const Instant event = std::max(truth_.host(index).changed, truth_.host(other).changed);
  if (!splits_.overdue(index, event, kSplitLimit, exception)) return;
  verdicts_.violation("member/split-unnoticed",
                      host_name(index) + " leads former managers, and neither yields to " +
                          host_name(other) + " nor warns");
}

}  // namespace shoal::cluster_sim::judge
