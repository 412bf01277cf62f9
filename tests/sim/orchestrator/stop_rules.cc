// Every stop needs a cause, and start-first keeps a serving task.
#include <algorithm>
#include <functional>

#include "tests/sim/orchestrator/rules.h"

namespace shoal::manager::service_sim {
namespace {

class StopJudge : private Proposed {
 public:
  StopJudge(const Proposed& proposed, Decision& decision)
      : Proposed(proposed), decision_(decision) {}
  void judge();

 private:
  bool keeps_serving(const TaskRecord& record) const {
    return record.serving() && !ends(record) && timeline.reachable(record.task.node_id);
  }
  void find_removed_slots();
  Cause cause_of(const TaskRecord& record) const;
  bool begins_swap(const TaskRecord& record) const;
  void judge_stop(const TaskRecord& record);
  void judge_fallback(const TaskRecord& record, Cause cause) const;
  void judge_drain(const TaskRecord& record) const;

  Decision& decision_;
  std::set<std::string> removed_slots_;
};

void StopJudge::find_removed_slots() {
  if (service.service.is_global()) return;
  for (const auto& [slot, history] : service.slots) {
    if (service.slots.size() - removed_slots_.size() <= service.spec().replicas) return;
    const bool stays = slot_has(slot, nullptr, [this](const TaskRecord& record) {
      const bool only_stopped = std::ranges::count(change.stop, record.task.id) != 0 &&
                                std::ranges::count(change.remove, record.task.id) == 0;
      const bool goes = ends(record) && (!only_stopped || record.pending());
      return !service.is_past(record) && !goes;
    });
    if (!stays) removed_slots_.insert(slot);
  }
}

Cause StopJudge::cause_of(const TaskRecord& record) const {
  const NodeId& node = record.task.node_id;
  const Placement& placement = service.spec().task.placement;
  if (removed_slots_.contains(record.slot)) return Cause::kScaleDown;
  if (!timeline.reachable(node)) return Cause::kEviction;
  if (!timeline.satisfies(node, placement) && (record.relabeled || service.service.is_global())) {
    return Cause::kEviction;
  }
  if (timeline.availability(node) == Availability::kDrain) return Cause::kDrain;
  // A task that has not started may be withdrawn while another task occupies its slot.
  const bool started = record.task.status.state >= TaskState::kStarting;
  const auto is_there = [this](const TaskRecord& other) {
    return other.alive() && !other.standby() && timeline.reachable(other.task.node_id);
  };
  if (!started && slot_has(record.slot, &record, is_there)) return Cause::kSurplus;
  if (timeline.outdated(service, record)) return Cause::kUpdate;
  if (record.marked()) return Cause::kRebalance;
  const bool doubled = slot_has(record.slot, &record, [this](const TaskRecord& other) {
    return other.wanted() && !ends(other);
  });
  return doubled ? Cause::kSurplus : Cause::kNone;
}

// The task's successor has no node, and another update waits for the task's host port.
bool StopJudge::begins_swap(const TaskRecord& record) const {
  if (!slot_has(record.slot, &record, std::mem_fn(&TaskRecord::pending))) return false;
  const auto is_held = [&](const ServicePort& port) {
    return record.host_ports.contains(port.published);
  };
  return std::ranges::any_of(timeline.services(), [&](const auto& item) {
    const ServiceRecord& other = item.second;
    return &other != &service && other.updating() &&
           std::ranges::any_of(other.tasks, &TaskRecord::pending) &&
           std::ranges::any_of(other.spec().ports, is_held);
  });
}

void StopJudge::judge_stop(const TaskRecord& record) {
  const Cause cause = cause_of(record);
  decision_.causes[record.task.id] = cause;
  if (cause == Cause::kNone) {
    const bool moved = record.spec.placement != service.spec().task.placement;
    return fail(moved ? "a placement change replaces a task that still qualifies"
                      : "a task is stopped without a cause",
                record.name);
  }
  if (cause == Cause::kScaleDown) saw("a replica is removed");
  if (cause == Cause::kEviction) saw("a task is evicted");
  if (!record.serving() || service.service.is_job()) return;
  if (slot_has(record.slot, &record, [this](auto& other) { return keeps_serving(other); })) {
    if (cause == Cause::kUpdate) saw("an update starts first");
    if (cause == Cause::kDrain) saw("a drain starts first");
    if (cause == Cause::kRebalance) saw("a move starts first");
    return;
  }
  if (cause == Cause::kSurplus) fail("a serving task gives way to one that is not", record.name);
  if (cause == Cause::kDrain) judge_drain(record);
  if (cause != Cause::kUpdate && cause != Cause::kRebalance) return;
  if (cause == Cause::kUpdate && !service.updating()) {
    return fail("a task is updated outside of an update", record.name);
  }
  (cause == Cause::kUpdate ? decision_.opened : decision_.moved).insert(record.slot);
  if (cause == Cause::kUpdate && begins_swap(record)) return;
  if (service.starts_first()) return judge_fallback(record, cause);
  const bool prepared = slot_has(record.slot, &record, [](const TaskRecord& other) {
    return other.standby() && other.task.status.state == TaskState::kReady;
  });
  if (!prepared) {
    fail("stop-first stops a task before its successor has its image", record.name);
  }
  saw(cause == Cause::kUpdate ? "an update stops first" : "a move stops first");
}

void StopJudge::judge_fallback(const TaskRecord& record, Cause cause) const {
  const UpdateStatus status = change.update.value_or(service.service.update);
  const bool says_so =
      !status.stop_first_reason.empty() || status.message.find("stop-first") != std::string::npos;
  const bool prepared = slot_has(record.slot, &record, std::mem_fn(&TaskRecord::standby));
  if (cause == Cause::kRebalance) {
    fail("a start-first move stops the only serving task of a slot", record.name);
  } else if (!says_so) {
    fail("start-first stops the only serving task of a slot without saying so", record.name);
  } else if (!prepared) {
    fail("start-first falls back before it has prepared the successor", record.name);
  } else if (!timeline.has_room(record.task.node_id, service, record.slot)) {
    fail("start-first falls back although the old task is not what is in the way", record.name);
  }
  saw("start-first falls back to stop-first");
}

// A task may leave a drained node without a successor only if it cannot have one, and only while
// another replica serves.
void StopJudge::judge_drain(const TaskRecord& record) const {
  if (!service.starts_first() || service.service.is_global()) return;
  if (service.spec().task.restart.condition == RestartCondition::kNone) return;
  const bool others_serve = std::ranges::any_of(service.tasks, [this](const TaskRecord* other) {
    return keeps_serving(*other) &&
           timeline.availability(other->task.node_id) != Availability::kDrain;
  });
  if (!others_serve) return fail("a start-first drain stops the last serving task", record.name);
  const bool failed = slot_has(record.slot, &record, [&](const TaskRecord& other) {
    return other.exited && other.task.created_at >= record.task.created_at;
  });
  if (failed) return saw("a drain gives up on a failing successor");
  if (!timeline.fits_anywhere(service, record)) return saw("a drain finds no other node");
  fail("a start-first drain stops a task that could have a successor first", record.name);
}

void StopJudge::judge() {
  find_removed_slots();
  for (const TaskRecord* record : service.tasks) {
    if (!record->alive()) continue;
    if (record->wanted() && ends(*record)) judge_stop(*record);
    if (record->standby() && ends(*record)) decision_.causes[record->task.id] = Cause::kSurplus;
    if (std::ranges::count(change.forget, record->task.id) != 0) {
      fail("a live task is forgotten", record->name);
    }
  }
}

}  // namespace

void judge_stops(const Proposed& proposed, Decision& decision) {
  StopJudge(proposed, decision).judge();
}

}  // namespace shoal::manager::service_sim
