// The rules that the orchestrator must obey, as a user of services would state them. A broken rule
// is recorded in the timeline's report.
#pragma once

#include <algorithm>
#include <span>
#include <string>

#include "base/types/health_warning.h"
#include "tests/sim/orchestrator/timeline.h"

namespace shoal::manager::service_sim {

// A proposal to change tasks, and the state from which the orchestrator planned it.
struct Proposed {
  const Timeline& timeline;
  const ServiceRecord& service;
  const ChangeTasks& change;

  void fail(const char* rule, const std::string& detail) const {
    timeline.fail(service, rule, detail);
  }
  void saw(std::string_view situation) const { timeline.report().saw(situation); }
  bool ends(const TaskRecord& record) const {
    const auto has = [&](const auto& ids) { return std::ranges::count(ids, record.task.id) != 0; };
    return has(change.stop) || has(change.evict) || has(change.remove) || has(change.forget);
  }
  bool occupies(const TaskRecord& record) const {
    return record.live() && timeline.reachable(record.task.node_id);
  }
  // Returns true if the store has another task in the slot that satisfies the predicate.
  template <typename Predicate>
  bool slot_has(const std::string& slot, const TaskRecord* except, Predicate predicate) const {
    return std::ranges::any_of(service.tasks, [&](const TaskRecord* other) {
      return other != except && other->slot == slot && predicate(*other);
    });
  }
};

// Applies all rules for proposals (proposal_rules.cc).
Decision judge_proposal(const Timeline& timeline, const ServiceId& service,
                        const Operation& operation);
// Judges the tasks that the proposal stops (stop_rules.cc).
void judge_stops(const Proposed& proposed, Decision& decision);
// Judges the tasks that the proposal creates, places or starts (start_rules.cc).
void judge_starts(const Proposed& proposed, Decision& decision);

// The rules of rolling updates and of rebalancing (update_rules.cc).
// The update begins to replace the serving tasks of decision.opened.
void check_pace(const Timeline& timeline, const ServiceRecord& service, const Decision& decision);
// A rebalance begins to replace the serving tasks of decision.moved.
void check_move_pace(const Timeline& timeline, const ServiceRecord& service,
                     const Decision& decision);
// The orchestrator pauses an update, or rolls it back.
void check_failure(const Timeline& timeline, const ServiceRecord& service, bool rolls_back);
// The orchestrator declares an update or a rollback complete.
void check_completion(const Timeline& timeline, const ServiceRecord& service,
                      const Decision& decision);
// The service's update, if it has one, has had enough time to end.
void check_unfinished(const Timeline& timeline, const ServiceRecord& service);
// The service's moves have had enough time to end.
void check_unmarked(const Timeline& timeline, const ServiceRecord& service);

// No task fails any more, and nothing has changed for longer than any delay (rest_rules.cc).
void check_at_rest(const Timeline& timeline, const ServiceRecord& service,
                   std::span<const HealthWarning> warnings);

}  // namespace shoal::manager::service_sim
