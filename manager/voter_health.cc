#include "manager/voter_health.h"

namespace shoal::manager {
namespace {

// A node deletes its copy of the state when it becomes a worker, and gets a new raft id when it is
// promoted. A copy of a sole manager knows no other manager, so it never hears of its demotion.
std::string replacement_steps(const std::string& name) {
  return "run `shoal node demote " + name + "` on another manager, wait until `shoal status` on " +
         name + " shows a worker, and run `shoal node promote " + name +
         "`. If it is still a manager after 30 seconds, run `shoal leave --force` on " + name +
         ", which stops its tasks and keeps its volumes, and join it again";
}

}  // namespace

std::optional<HealthWarning> own_raft_warning(const raft::RaftStatus& status,
                                              const std::string& name) {
  if (status.halted) {
    return HealthWarning{Code::kManagerHalted,
                         "the manager on this node has stopped (" + status.error + ")",
                         "upgrade shoald on this node to the version of the other managers; if it "
                         "has that version, " +
                             replacement_steps(name)};
  }
  if (status.diverged) {
    return HealthWarning{Code::kManagerDiverged,
                         "the raft log on this node contradicts the leader's, probably because a "
                         "manager restarted from an older copy of its files",
                         "to discard this node's copy, " + replacement_steps(name)};
  }
  if (status.log_stalled || status.tables_stalled) {
    return HealthWarning{Code::kManagerStalled,
                         "the disk of manager " + name + " has not completed a write of the " +
                             (status.log_stalled ? "raft log" : "state tables") +
                             " within 5 seconds",
                         "repair the disk of " + name +
                             ", or reduce its load; the manager then catches up without a restart"};
  }
  if (!status.recovering) return std::nullopt;
  return HealthWarning{
      Code::kManagerRolledBack,
      "the manager on this node restarted from an older copy of its files, and does not vote until "
      "it has caught up",
      "it catches up automatically; if this lasts, start the other managers. Do not force a new "
      "cluster on this node"};
}

std::optional<HealthWarning> member_warning(const raft::MemberStatus& member,
                                            const std::string& name, bool unexplained) {
  if (member.leader) return std::nullopt;  // own_raft_warning() covers it.
  if (member.health == raft::MemberHealth::kStalled) {
    return HealthWarning{Code::kManagerStalled,
                         "manager " + name + " answers, but stores no new raft entries",
                         "check the disk of " + name + " and its network path; if both work, " +
                             replacement_steps(name)};
  }
  if (member.health != raft::MemberHealth::kSilent || !unexplained ||
      member.silence < kSilenceWarningDelay) {
    return std::nullopt;
  }
  return HealthWarning{Code::kManagerStalled,
                       "manager " + name + " is ready, but does not answer the leader in raft",
                       "allow connections in both directions between the cluster ports (2377/tcp "
                       "by default) of the leader and " +
                           name + "; if they work, " + replacement_steps(name)};
}

std::string own_raft_state(const raft::RaftStatus& status) {
  if (!status.error.empty()) return status.error;
  if (status.diverged) return "its log contradicts the leader's";
  return status.recovering ? "recovering from a rollback" : "";
}

}  // namespace shoal::manager
