// At rest, a service has the tasks that it asks for, or each missing task has a true reason.
#include <algorithm>

#include "tests/sim/orchestrator/rules.h"

namespace shoal::manager::service_sim {
namespace {

// Returns true if the restart policy explains why the slot has no task.
bool is_given_up(const ServiceRecord& service, const TaskRecords& history) {
  const Restart& policy = service.spec().task.restart;
  const auto ended = [](const TaskRecord* record) {
    return record->exited || record->cause == Cause::kEviction || record->cause == Cause::kDrain;
  };
  const TaskRecord* last = nullptr;
  for (const TaskRecord* record : history) {
    // A withdrawn task does not count, and a task on a down node has not reported its end.
    if (record->task.desired == TaskState::kRemove || record->assigned_at == WallTime()) continue;
    // The old task has outlived a successor that failed.
    const bool outlived = last != nullptr && last->exited && record->exited;
    if (outlived && record->task.status.at < last->task.status.at) continue;
    const bool later =
        last != nullptr && last->task.is_over() && record->task.status.at >= last->task.status.at;
    if (last == nullptr || later || ended(record) || !ended(last)) {
      last = record;
    }
  }
  if (last == nullptr || !ended(last)) return false;
  if (policy.condition == RestartCondition::kNone) return true;
  const bool completed = last->task.status.state == TaskState::kComplete;
  if (policy.condition == RestartCondition::kOnFailure && completed) return true;
  return policy.most_attempts != 0 && std::ranges::count_if(history, ended) > policy.most_attempts;
}

// The last serving task of a start-first service stays while it cannot have a successor.
void check_undrained(const Timeline& timeline, const ServiceRecord& service,
                     const TaskRecord& record, std::span<const HealthWarning> warnings) {
  const auto fail = [&](const char* rule) { timeline.fail(service, rule, record.name); };
  const bool others_serve = std::ranges::any_of(service.tasks, [&](const TaskRecord* other) {
    return other->serving() && timeline.availability(other->task.node_id) != Availability::kDrain;
  });
  const TaskRecord& last = *service.history_of(record.slot).back();
  const bool stuck =
      last.pending() || (last.exited && service.spec().task.restart.most_attempts != 0);
  if (service.spec().mode != ServiceMode::kReplicated || !service.starts_first() ||
      !record.serving() || others_serve || !stuck) {
    return fail("a task stays on a drained node");
  }
  if (std::ranges::count(warnings, WarningCode(Code::kDrainWaiting), &HealthWarning::code) == 0) {
    fail("a drain waits without a warning");
  }
  timeline.report().saw("a drain keeps the last serving task");
}

void check_task(const Timeline& timeline, const ServiceRecord& service, const TaskRecord& record,
                std::span<const HealthWarning> warnings) {
  const NodeId& node = record.task.node_id;
  const auto fail = [&](const char* rule) { timeline.fail(service, rule, record.name); };
  if (record.pending()) {
    timeline.report().saw("a task stays pending");
    if (record.task.status.message.empty()) fail("a pending task does not say why");
    if (timeline.fits_anywhere(service, record)) fail("a task stays pending although it fits");
    if (service.waits() && !service.home_of(record.slot).empty()) {
      timeline.report().saw("a slot waits for its node");
    }
    return;
  }
  if (record.standby()) return fail("a standby is neither started nor removed");
  if (!record.wanted()) return;
  if (!timeline.reachable(node)) return fail("a task on a down node is not replaced");
  if (timeline.availability(node) == Availability::kDrain) {
    return check_undrained(timeline, service, record, warnings);
  }
  if (service.updating() || service.paused()) return;
  const bool tied = service.service.is_global() || service.waits();
  if (tied && timeline.availability(node) == Availability::kPause) return;
  if (timeline.outdated(service, record)) return fail("a task stays outdated without an update");
  if (!timeline.satisfies(node, service.spec().task.placement)) {
    return fail("a task stays on a node that does not satisfy the constraints");
  }
}

void check_slot(const Timeline& timeline, const ServiceRecord& service, const std::string& slot) {
  const TaskRecords& history = service.history_of(slot);
  const auto fail = [&](const char* rule) { timeline.fail(service, rule, slot); };
  if (std::ranges::count_if(history, &TaskRecord::serving) > 1) fail("a slot keeps two tasks");
  const auto fills = [](const TaskRecord* record) { return record->wanted() || record->standby(); };
  if (std::ranges::any_of(history, fills)) return;
  const bool done = std::ranges::any_of(history, [&](const TaskRecord* record) {
    return record->task.status.state == TaskState::kComplete && !record->forgotten &&
           !timeline.outdated(service, *record);
  });
  if (service.service.is_job() && done) return timeline.report().saw("a job completes a slot");
  // A known limit: without a standby, nothing records that an update stopped the slot's task. If
  // later changes restore that task's spec, the orchestrator may take the stop for an eviction.
  const Restart& policy = service.spec().task.restart;
  const bool limited = policy.condition == RestartCondition::kNone || policy.most_attempts != 0;
  if (limited && service.stable() && !history.empty() && history.back()->cause == Cause::kUpdate &&
      !timeline.outdated(service, *history.back())) {
    return;
  }
  if (!is_given_up(service, history)) return fail("a slot stays empty without a reason");
  timeline.report().saw("the restart policy gives up");
}

// The limit is exceeded by the tasks that the restart policy still reads.
void check_history(const Timeline& timeline, const ServiceRecord& service) {
  const Restart& policy = service.spec().task.restart;
  const uint32_t limit = timeline.store().cluster()->settings.task_history.value_or(0);
  for (const auto& [slot, history] : service.slots) {
    size_t kept = 0;
    size_t allowed = limit + 2 + (policy.window == Duration() ? 0 : policy.most_attempts);
    // Further tasks record the nodes of the slot's volumes.
    if (!service.home_of(slot).empty()) allowed += timeline.store().nodes().size();
    for (const TaskRecord* record : history) {
      if (record->forgotten || !record->task.is_over()) continue;
      ++kept;
      if (record->task.status.state == TaskState::kRejected) {
        allowed = std::max<size_t>(allowed, kDefaultTaskHistory + 2);
      }
    }
    // A node that no longer qualifies keeps the tasks that an update was still reading.
    if (service.service.is_global() && !timeline.eligible(history.front()->task.node_id, service)) {
      allowed += 3;
    }
    if (kept > allowed) timeline.fail(service, "a slot's history exceeds the limit", slot);
    if (history.size() > allowed + 1) timeline.report().saw("a slot's history is trimmed");
  }
}

}  // namespace

void check_at_rest(const Timeline& timeline, const ServiceRecord& service,
                   std::span<const HealthWarning> warnings) {
  check_unfinished(timeline, service);
  for (const TaskRecord* record : service.tasks) check_task(timeline, service, *record, warnings);
  check_history(timeline, service);
  if (service.service.is_global()) {
    for (const Node* node : timeline.store().nodes()) {
      if (!timeline.eligible(node->id, service)) continue;
      check_slot(timeline, service, service.slot_name(timeline.store(), 0, node->id));
    }
    return;
  }
  // The pending tasks of a job use up its concurrency, so that its other slots have no task yet.
  const ServiceSpec& spec = service.spec();
  const bool queued =
      spec.most_concurrent != 0 && std::ranges::any_of(service.tasks, &TaskRecord::pending);
  if (queued) return;
  for (const auto& [slot, history] : service.slots) check_slot(timeline, service, slot);
  if (service.slots.size() != spec.replicas) {
    timeline.fail(service, "a service has the wrong number of replicas",
                  std::to_string(service.slots.size()));
  }
}

}  // namespace shoal::manager::service_sim
