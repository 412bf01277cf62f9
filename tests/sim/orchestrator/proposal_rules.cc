// Chooses the rules for each kind of proposal, and judges adoptions and canceled moves.
#include <algorithm>

#include "tests/sim/orchestrator/rules.h"

namespace shoal::manager::service_sim {
namespace {

void judge_adoption(const Proposed& proposed, const TaskRecord& record) {
  const TaskSpec& wanted = proposed.service.spec().task;
  TaskSpec own = record.spec;
  own.placement = wanted.placement;
  if (own != wanted || !proposed.timeline.satisfies(record.task.node_id, wanted.placement)) {
    proposed.fail("an update keeps a task that does not qualify", record.name);
  }
  proposed.saw("a placement change keeps a task");
}

void judge_cancellation(const Timeline& timeline, const ServiceRecord& service,
                        const TaskRecord& record) {
  const Task& task = record.task;
  const auto in_trouble = [&](const TaskRecord* other) {
    return other->pending() || (other->exited && other->task.status.at >= task.move_requested_at);
  };
  const bool changed = service.updating() || service.paused() ||
                       service.changed_at >= task.move_requested_at ||
                       timeline.availability(task.node_id) == Availability::kDrain;
  if (!changed && timeline.fits(task.move_to, service) &&
      std::ranges::none_of(service.tasks, in_trouble)) {
    timeline.fail(service, "a move is canceled without a cause", record.name);
  }
  timeline.report().saw("a move is canceled");
}

Decision judge_change(const Proposed& proposed) {
  const auto& [timeline, service, change] = proposed;
  Decision decision;
  decision.spec_version = service.service.spec_version;
  for (const TaskId& id : change.adopt) judge_adoption(proposed, *timeline.task(id));
  judge_stops(proposed, decision);
  judge_starts(proposed, decision);
  if (!decision.opened.empty()) check_pace(timeline, service, decision);
  if (!decision.moved.empty()) check_move_pace(timeline, service, decision);
  if (!change.update || change.update->state == service.service.update.state) return decision;
  const UpdateState state = change.update->state;
  if (state == UpdateState::kPaused || state == UpdateState::kRollbackPaused) {
    check_failure(timeline, service, false);
  } else if (state == UpdateState::kCompleted || state == UpdateState::kRolledBack) {
    check_completion(timeline, service, decision);
  }
  return decision;
}

}  // namespace

Decision judge_proposal(const Timeline& timeline, const ServiceId& id, const Operation& operation) {
  const auto found = timeline.services().find(id);
  if (found == timeline.services().end()) return {};
  const ServiceRecord& service = found->second;
  if (const auto* change = std::get_if<ChangeTasks>(&operation)) {
    return judge_change({timeline, service, *change});
  }
  if (const auto* canceled = std::get_if<MoveTasks>(&operation)) {
    for (const TaskMove& move : canceled->moves) {
      judge_cancellation(timeline, service, *timeline.task(move.id));
    }
  }
  Decision decision;
  decision.rolls_back = std::holds_alternative<UpdateService>(operation);
  if (decision.rolls_back) check_failure(timeline, service, true);
  return decision;
}

}  // namespace shoal::manager::service_sim
