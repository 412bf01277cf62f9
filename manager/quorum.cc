#include "manager/quorum.h"

#include "base/types/strings.h"

namespace shoal::manager {
namespace {

constexpr size_t kNamed = 5;  // of the missing; more do not help anybody

}  // namespace

std::string listed(const std::vector<std::string>& names) {
  return abbreviated_list(names, kNamed);
}

HealthWarning quorum_warning(const QuorumView& quorum) {
  if (!quorum.follower.empty()) {
    return {Code::kLeaderUnreachable,
            "this manager is cut off from the leader (" + quorum.leader +
                "), but the other managers still have a quorum",
            "Repair the connection to the leader's cluster port, and meanwhile run commands on " +
                quorum.follower};
  }
  const bool one = quorum.missing.size() == 1;
  std::string causes;
  if (!quorum.missing.empty()) {
    causes = std::to_string(quorum.missing.size()) + " of " + std::to_string(quorum.voters) +
             (one ? " is" : " are") + " unreachable (" + listed(quorum.missing) + ")";
  }
  const auto add = [&causes](const std::vector<std::string>& names, const char* what) {
    if (!names.empty()) causes += (causes.empty() ? "" : ", ") + listed(names) + what;
  };
  add(quorum.unable, " answered but cannot vote");
  add(quorum.rejecting, " answered that this node is no longer a manager");
  const std::string lost =
      "the managers have lost their quorum, so the cluster cannot be changed: " + causes + " and " +
      std::to_string(quorum.needed()) +
      " are needed; running containers and their networks keep working";
  if (!quorum.rejecting.empty()) {
    return {Code::kQuorumLost, lost, "Run commands on " + quorum.rejecting.front() + " instead"};
  }
  const std::string first =
      quorum.missing.empty()
          ? "Follow the advice of `shoal status` on " + listed(quorum.unable)
          : std::string("Start shoald again on ") + (one ? "that manager" : "those managers");
  return {Code::kQuorumLost, lost,
          first +
              ". If the quorum is permanently lost, run `shoal init --force-new-cluster` "
              "on one remaining manager"};
}

Error quorum_error(const QuorumView& quorum) {
  const HealthWarning warning = quorum_warning(quorum);
  return unavailable(warning.cause + ". " + warning.remedy);
}

Error quorum_exists_error(size_t voters) {
  return conflict(
      "the managers still have a quorum (" + std::to_string(voters) +
      " voters): --force-new-cluster would split the cluster. To remove a manager, use `shoal "
      "node demote NODE`, or `shoal node rm --force NODE` if it is permanently lost");
}

Status check_may_force(const QuorumView& quorum) {
  if (quorum.voters < 2) return ok_status();
  const std::string refused = "--force-new-cluster would split the cluster: ";
  if (!quorum.follower.empty()) return conflict(refused + quorum_error(quorum).message);
  if (!quorum.rejecting.empty()) {
    return conflict(refused + "it goes on without this manager on " + listed(quorum.rejecting) +
                    ". Run commands there instead");
  }
  if (quorum.lost()) return ok_status();
  return conflict(refused + std::to_string(quorum.available()) + " of " +
                  std::to_string(quorum.voters) +
                  " managers answer, which is enough to elect a leader. If `shoal raft status` "
                  "still shows none in a minute, check the connections between them");
}

}  // namespace shoal::manager
