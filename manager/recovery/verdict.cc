#include "manager/recovery/verdict.h"

#include "base/types/format.h"

namespace shoal::manager {
namespace {

std::string choice_on(const std::string& holder) {
  return format(
      "choose a side on {}. To keep the former managers' state, run `shoal init "
      "--force-new-cluster` there. To keep the new cluster's state, run `shoal raft yield` there",
      holder);
}

}  // namespace

Verdict decide(const Meeting& meeting) {
  if (meeting.known != Verdict::kUndecided) return meeting.known;
  if (const auto& use = meeting.use) {
    using enum UseSinceRestore::Workers;
    const bool lost_nothing = use->workers == kNone && use->ran_through;
    if (use->workers == kPresent || use->has_write || lost_nothing) return Verdict::kGoOn;
    if (use->workers == kExpected || use->workers == kSilent) return Verdict::kUndecided;
  }
  if (meeting.speaks_for_quorum) return meeting.has_changes ? Verdict::kHold : Verdict::kYield;
  const Duration patience = meeting.has_changes ? kYieldPatienceWithChanges : kYieldPatience;
  const bool waited = meeting.without_quorum && *meeting.without_quorum >= patience;
  return waited ? Verdict::kYield : Verdict::kUndecided;
}

bool is_status_report(const Operation& operation) {
  if (const auto* update = std::get_if<UpdateNode>(&operation)) return !update->spec;
  return std::holds_alternative<ReportTasks>(operation) ||
         std::holds_alternative<RecoverNode>(operation) ||
         std::holds_alternative<RecordCopies>(operation) ||
         std::holds_alternative<DetachEndpoint>(operation);
}

bool is_undated_change(const Operation& operation) {
  if (const auto* update = std::get_if<UpdateNode>(&operation)) return update->spec.has_value();
  const auto is_one_of = [&operation]<typename... Kinds>() {
    return (std::holds_alternative<Kinds>(operation) || ...);
  };
  return is_one_of.
  operator()<RemoveService, RemoveFile, RemoveNetwork, RetireNetwork, RemoveNode, RotateJoinToken,
             SetUnlockKey, StartCaRotation, SetHeartbeat, SetCertificateGrace>();
}

HealthWarning split_warning(const std::string& holder, const std::string& successor,
                            const std::string& changes) {
  return {Code::kClusterSplit,
          "the cluster is split: a new cluster was forced or restored at " + successor +
              ", and the former managers refuse changes because they hold changes that it lacks (" +
              changes + ")",
          choice_on(holder)};
}

HealthWarning trial_warning(const std::string& holder, const std::string& restored) {
  return {Code::kClusterSplit,
          format("the cluster is split: a backup was restored at {} while the former managers are "
                 "in use, so they go on, and the restored cluster refuses changes and starts no "
                 "task",
                 restored),
          format("if the restore was a trial, run `shoal leave --force` on the host at {}. "
                 "Otherwise, {}",
                 restored, choice_on(holder))};
}

HealthWarning untold_choice_warning(const std::string& rival) {
  return {Code::kClusterSplit,
          format("the cluster may still be split: the manager at {} does not answer, and so has "
                 "not yielded",
                 rival),
          "make that manager reachable"};
}

HealthWarning or_forgotten(HealthWarning warning) {
  warning.remedy += ". If the other side no longer exists, run `shoal raft forget` on this side";
  return warning;
}

HealthWarning refused_choice_warning(const std::string& rival) {
  return {Code::kClusterSplit,
          "the cluster is still split: the manager at " + rival +
              " does not yield, because its state does not list this node as a manager",
          "run `shoal leave --force` on each manager of that side, and join those hosts again"};
}

}  // namespace shoal::manager
