// An update keeps to its parallelism and delay, watches its first batch, takes its failure action,
// and ends.
#include <algorithm>

#include "tests/sim/orchestrator/rules.h"

namespace shoal::manager::service_sim {
namespace {

// Returns the first task that was prepared or started since the slot was opened, or null.
const TaskRecord* replacement_in(const ServiceRecord& service, const OpenedSlots& opened,
                                 const std::string& slot) {
  const WallTime since = opened.at(slot);
  for (const TaskRecord* record : service.history_of(slot)) {
    if (record->generation != service.generation || record->assigned_at == WallTime()) continue;
    const bool rejected =
        record->exited && record->released_at == WallTime() && record->task.status.at > since;
    if (rejected || record->standby() || record->released_at >= since) return record;
  }
  return nullptr;
}

bool failed_while_monitored(const ServiceRecord& service, const TaskRecord& record) {
  const TaskStatus& status = record.task.status;
  return record.exited && (status.running_at == WallTime() ||
                           status.at - status.running_at < service.config().monitor);
}

// Returns true if the failures exceed the ratio, even when it refers to all of the service's slots.
bool has_failed(const Timeline& timeline, const ServiceRecord& service) {
  if (service.config().on_failure == FailureAction::kContinue) return false;
  const auto failures = std::ranges::count_if(service.opened, [&](const auto& item) {
    const TaskRecord* record = replacement_in(service, service.opened, item.first);
    // The slot of a global service goes away with its node.
    return record != nullptr && failed_while_monitored(service, *record) &&
           (!service.service.is_global() || timeline.eligible(record->task.node_id, service));
  });
  const size_t slots =
      service.service.is_global() ? timeline.store().nodes().size() : service.spec().replicas;
  return static_cast<double>(failures) >
         service.config().most_failures * static_cast<double>(slots);
}

// Returns how long a slot keeps its turn in an update after its replacement has begun to run.
Duration rest_in_update(const Timeline& timeline, const ServiceRecord& service) {
  const UpdateConfig& config = service.config();
  const bool proven = std::ranges::any_of(service.tasks, [&](const TaskRecord* record) {
    const WallTime since = record->task.status.running_at;
    return record->task.revision == service.service.revision && since != WallTime() &&
           timeline.now() >= since + config.monitor;
  });
  const bool watches = !proven && service.service.update.state == UpdateState::kUpdating;
  return watches ? std::max(config.delay, config.monitor) : config.delay;
}

// Returns true while the replacement is starting, or has run for less than `rest`.
bool is_busy(const Timeline& timeline, const Decision& decision, const TaskRecord& record,
             Duration rest) {
  if (!(record.wanted() || record.standby()) || decision.causes.contains(record.task.id)) {
    return false;
  }
  return !record.serving() || timeline.now() < record.task.status.running_at + rest;
}

struct Pace {
  size_t busy = 0;     // slots whose replacement is starting, or still rests
  size_t emptied = 0;  // slots whose old task was stopped, and whose replacement has no node
  size_t stalled = 0;  // those of them whose replacement fits on no node
  size_t filled = 0;   // other slots that got a node, possibly in the place of a stopped task
};

Pace pace_of(const Timeline& timeline, const ServiceRecord& service, const Decision& decision) {
  const Duration rest = rest_in_update(timeline, service);
  Pace pace;
  for (const auto& [slot, history] : service.slots) {
    if (decision.opened.contains(slot)) continue;
    if (!service.opened.contains(slot)) {
      pace.filled += history.back()->assigned_at >= service.changed_at ? 1 : 0;
      continue;
    }
    const TaskRecord* record = replacement_in(service, service.opened, slot);
    const NodeId& node = (record != nullptr ? record : history.front())->task.node_id;
    const bool tied = service.service.is_global() || service.waits();
    if (tied && !timeline.eligible(node, service)) continue;
    if (record == nullptr) {
      if (std::ranges::any_of(history, &TaskRecord::serving)) continue;
      ++pace.emptied;
      const TaskRecord& last = *history.back();
      if (last.pending() && !timeline.fits_anywhere(service, last)) ++pace.stalled;
    } else if (is_busy(timeline, decision, *record, rest)) {
      ++pace.busy;
    }
  }
  return pace;
}

}  // namespace

void check_pace(const Timeline& timeline, const ServiceRecord& service, const Decision& decision) {
  const UpdateConfig& config = service.config();
  const std::string& slot = *decision.opened.begin();
  const auto is_known = [&](const std::string& each) { return service.opened.contains(each); };
  if (std::ranges::all_of(decision.opened, is_known)) return;
  if (has_failed(timeline, service)) {
    timeline.fail(service, "an update goes on although too many tasks have failed", slot);
  }
  const Pace pace = pace_of(timeline, service, decision);
  // A stalled slot holds up only the slots whose successors would have no room either.
  const auto has_room = [&](const std::string& each) {
    return std::ranges::any_of(timeline.store().nodes(), [&](const Node* node) {
      return timeline.eligible(node->id, service) && timeline.has_room(node->id, service, each);
    });
  };
  const size_t excused = std::ranges::all_of(decision.opened, has_room) ? pace.stalled : 0;
  const size_t count = decision.opened.size() + pace.busy + pace.emptied -
                       std::min(pace.emptied, pace.filled + excused);
  if (config.parallelism != 0 && count > config.parallelism) {
    timeline.fail(service, "an update exceeds its parallelism or cuts a wait short", slot);
  }
  if (count > 1) timeline.report().saw("an update replaces several tasks concurrently");
  if (config.delay != Duration() && config.parallelism == 1 && !service.opened.empty()) {
    timeline.report().saw("an update goes on after its delay");
  }
  if (std::ranges::any_of(service.tasks, &TaskRecord::pending)) {
    timeline.report().saw("an update goes past a pending replica");
  }
}

void check_move_pace(const Timeline& timeline, const ServiceRecord& service,
                     const Decision& decision) {
  size_t count = decision.moved.size();
  for (const auto& [slot, since] : service.moved) {
    const TaskRecord* record = replacement_in(service, service.moved, slot);
    if (record == nullptr || decision.moved.contains(slot)) continue;
    const bool drained = timeline.availability(record->task.node_id) == Availability::kDrain;
    if (!drained && is_busy(timeline, decision, *record, service.config().delay)) ++count;
  }
  const uint32_t limit = service.spec().update.parallelism;
  if (limit != 0 && count > limit) {
    timeline.fail(service, "a rebalance exceeds its parallelism or cuts its delay short",
                  *decision.moved.begin());
  }
  if (!service.moved.empty()) timeline.report().saw("a rebalance moves one task after another");
}

void check_failure(const Timeline& timeline, const ServiceRecord& service, bool rolls_back) {
  const UpdateConfig& config = service.config();
  const bool back = service.service.update.state == UpdateState::kRollingBack;
  timeline.report().saw(rolls_back ? "an update is rolled back"
                        : back     ? "a rollback is paused"
                                   : "an update is paused");
  const auto failures = std::ranges::count_if(service.slots, [&](const auto& item) {
    return std::ranges::any_of(item.second, [&](const TaskRecord* record) {
      return record->task.status.at >= service.changed_at && !timeline.outdated(service, *record) &&
             failed_while_monitored(service, *record);
    });
  });
  const bool should_roll_back =
      config.on_failure == FailureAction::kRollback && !back && service.service.previous;
  // An old task stays for good once its successors have used up their attempts. Under stop-first,
  // that happens if they fail while they are prepared.
  const Restart& restart = service.spec().task.restart;
  const bool limited = restart.condition != RestartCondition::kAny || restart.most_attempts != 0;
  const bool stranded = std::ranges::any_of(service.tasks, [&](const TaskRecord* record) {
    return record->wanted() && timeline.outdated(service, *record) &&
           service.history_of(record->slot).back()->exited;
  });
  if (limited && stranded && !rolls_back) return;
  // The ratio refers at least to the slots that the update has opened, and that still exist.
  size_t slots = service.opened.size();
  for (const Node* node : timeline.store().nodes()) {
    if (!service.service.is_global() || timeline.eligible(node->id, service)) continue;
    slots -= service.opened.count(service.slot_name(timeline.store(), 0, node->id));
  }
  if (failures == 0) {
    timeline.fail(service, "an update fails although no new task failed while monitored", "");
  } else if (rolls_back != should_roll_back || config.on_failure == FailureAction::kContinue) {
    timeline.fail(service, "an update takes another failure action than it was given", "");
  } else if (static_cast<double>(failures) <= config.most_failures * static_cast<double>(slots)) {
    timeline.fail(service, "an update fails within its failure ratio", "");
  }
}

void check_completion(const Timeline& timeline, const ServiceRecord& service,
                      const Decision& decision) {
  const bool back = service.service.update.state == UpdateState::kRollingBack;
  timeline.report().saw(back ? "a rollback completes" : "an update completes");
  if (has_failed(timeline, service)) {
    timeline.fail(service, "an update completes although too many tasks have failed", "");
  }
  for (const TaskRecord* record : service.tasks) {
    const bool stays = record->wanted() || record->standby();
    if (!record->alive() || !stays || decision.causes.contains(record->task.id)) continue;
    const bool skipped = (service.service.is_global() || service.waits()) &&
                         timeline.availability(record->task.node_id) == Availability::kPause;
    if (record->wanted() && timeline.outdated(service, *record) && !skipped) {
      timeline.fail(service, "an update completes with an outdated task", record->name);
    }
    if (!service.opened.contains(record->slot) || skipped) continue;
    if (record != replacement_in(service, service.opened, record->slot)) continue;
    const WallTime trusted_at = record->task.status.running_at + service.config().monitor;
    if (!record->serving() || timeline.now() < trusted_at) {
      timeline.fail(service, "an update completes before it has monitored a task", record->name);
    }
  }
}

void check_unfinished(const Timeline& timeline, const ServiceRecord& service) {
  if (!service.updating()) return;
  const std::string& message = service.service.update.message;
  // An old task stays for as long as its successors fail.
  const auto successor_failed = [&](const TaskRecord* old) {
    return std::ranges::any_of(service.history_of(old->slot), [&](const TaskRecord* record) {
      return record->exited && record->generation == service.generation;
    });
  };
  bool real = std::ranges::any_of(service.tasks, [&](const auto* old) {
    return old->wanted() && timeline.outdated(service, *old) && successor_failed(old);
  });
  // A task that keeps failing frees its room again and again, but only for a moment.
  const bool churns = std::ranges::any_of(service.tasks, [&](const TaskRecord* record) {
    return record->exited &&
           timeline.now() <= record->task.status.at + service.spec().task.restart.delay;
  });
  for (const TaskRecord* record : service.tasks) {
    if (!record->pending()) continue;
    real = real || (churns && record->wanted());
    if (timeline.fits_anywhere(service, *record)) continue;
    real = true;
    for (const TaskRecord* old : service.history_of(record->slot)) {
      if (old->serving() && timeline.fits(old->task.node_id, service, old->slot)) {
        timeline.fail(service, "start-first waits for the place of the old task", record->name);
      }
    }
  }
  // Slots that were pending before the update must not keep it from the slots that run.
  const bool untouched = service.opened.empty() && !service.starts_first();
  for (const TaskRecord* record : service.tasks) {
    if (successor_failed(record)) continue;
    if (untouched && record->serving() && timeline.outdated(service, *record) &&
        timeline.fits(record->task.node_id, service, record->slot)) {
      timeline.fail(service, "a pending replica blocks an update", record->name);
    }
  }
  if (!real) return timeline.fail(service, "an update does not end", message);
  if (message.find("waiting") == std::string::npos) {
    timeline.fail(service, "an update waits without saying for what", message);
  }
  timeline.report().saw("an update says what it waits for");
}

void check_unmarked(const Timeline& timeline, const ServiceRecord& service) {
  for (const TaskRecord* record : service.tasks) {
    if (record->marked()) timeline.fail(service, "a rebalance mark stays", record->name);
  }
}

}  // namespace shoal::manager::service_sim
