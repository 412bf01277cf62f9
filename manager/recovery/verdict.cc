#include "manager/recovery/verdict.h"

namespace shoal::manager {

Verdict decide(const Meeting& meeting) {
  if (meeting.known != Verdict::kUndecided) return meeting.known;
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

HealthWarning split_warning(const std::string& holder, const std::string& successor,
                            const std::string& changes) {
  return {Code::kClusterSplit,
          "the cluster is split: a new cluster was forced or restored at " + successor +
              ", and the former managers refuse changes because they hold changes that it lacks (" +
              changes + ")",
          "choose a side on " + holder +
              ". To keep the former managers' state, run `shoal init --force-new-cluster` there. "
              "To keep the new cluster's state, run `shoal raft yield` there"};
}

HealthWarning refused_choice_warning(const std::string& rival) {
  return {Code::kClusterSplit,
          "the cluster is still split: the manager at " + rival +
              " does not yield, because its state does not list this node as a manager",
          "run `shoal leave --force` on each manager of that side, and join those hosts again"};
}

}  // namespace shoal::manager
