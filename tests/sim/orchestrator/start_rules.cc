// Every start needs a cause, room, the right node and the consent of the restart policy.
#include <algorithm>
#include <iterator>

#include "tests/sim/orchestrator/rules.h"

namespace shoal::manager::service_sim {
namespace {

class StartJudge : private Proposed {
 public:
  StartJudge(const Proposed& proposed, Decision& decision)
      : Proposed(proposed), decision_(decision) {}
  void judge();

 private:
  const TaskRecord* kept_in(const std::string& slot) const;
  TaskRecords runs_in(const std::string& slot) const;
  void judge_successor(const TaskRecord& kept, Decision& decision) const;
  void judge_standby(const std::string& slot) const;
  void judge_start(const std::string& slot);
  void judge_restart(const std::string& slot) const;
  void judge_node(const std::string& slot, const NodeId& node) const;
  void judge_release(const std::string& slot, const NodeId& node) const;
  void judge_totals() const;

  Decision& decision_;
};

// Returns the slot's newest task that is still to run after the proposal, or null.
const TaskRecord* StartJudge::kept_in(const std::string& slot) const {
  const TaskRecord* kept = nullptr;
  for (const TaskRecord* record : service.tasks) {
    if (record->slot == slot && record->wanted() && !ends(*record)) kept = record;
  }
  return kept;
}

// Returns the slot's tasks since the last change of the task spec that have run or tried to.
TaskRecords StartJudge::runs_in(const std::string& slot) const {
  TaskRecords runs;
  for (const TaskRecord* record : service.history_of(slot)) {
    const bool ran = record->exited || record->released_at != WallTime();
    if (ran && record->generation == service.generation) runs.push_back(record);
  }
  return runs;
}

void StartJudge::judge_successor(const TaskRecord& kept, Decision& decision) const {
  if (kept.alive() && timeline.availability(kept.task.node_id) == Availability::kDrain) return;
  if (timeline.outdated(service, kept)) {
    if (kept.serving() && service.updating()) decision.opened.insert(kept.slot);
  } else if (kept.marked()) {
    decision.moved.insert(kept.slot);
  } else {
    const bool moved = kept.spec.placement != service.spec().task.placement;
    fail(moved ? "a placement change replaces a task that still qualifies"
               : "a slot gets a second task without a cause",
         kept.name);
  }
}

// A standby is created ahead of the restart delay, but only one in each delay.
void StartJudge::judge_standby(const std::string& slot) const {
  saw("a successor is prepared");
  if (const TaskRecord* kept = kept_in(slot)) {
    // A standby beside a serving task does no harm, so it does not count against the parallelism.
    Decision uncounted;
    judge_successor(*kept, uncounted);
    const bool free =
        !service.service.is_global() && service.home_of(slot).empty() && !kept->marked();
    if (service.starts_first() && kept->serving() && free &&
        timeline.fits_anywhere(service, *kept)) {
      fail("start-first falls back although another node has room", kept->name);
    }
  }
  const TaskRecords runs = runs_in(slot);
  // A change of the spec may be the fix, so it gets one try without a delay.
  if (runs.size() < 2 || runs.back()->task.created_at < service.changed_at) return;
  const TaskRecord& earlier = *runs[runs.size() - 2];
  const WallTime due = earlier.task.status.at + service.spec().task.restart.delay;
  if (earlier.exited && runs.back()->released_at == WallTime() && timeline.now() < due) {
    fail("rejected standbys are replaced faster than the restart delay allows", slot);
  }
}

void StartJudge::judge_start(const std::string& slot) {
  const TaskRecord* kept = kept_in(slot);
  return kept != nullptr ? judge_successor(*kept, decision_) : judge_restart(slot);
}

void StartJudge::judge_restart(const std::string& slot) const {
  const Restart& policy = service.spec().task.restart;
  const TaskRecords runs = runs_in(slot);
  const auto completed = [](const TaskRecord* record) {
    return record->task.status.state == TaskState::kComplete;
  };
  if (service.service.is_job() && std::ranges::any_of(runs, completed)) {
    return fail("a job runs a completed slot again", slot);
  }
  if (runs.empty() || !runs.back()->exited) return;
  const TaskRecord& last = *runs.back();
  // The slot's old task outlived this one, and its end is what emptied the slot.
  const auto outlived = [&](const TaskRecord& other) {
    return other.released_at != WallTime() &&
           (other.alive() || other.task.status.at > last.task.status.at);
  };
  if (slot_has(slot, &last, outlived)) return;
  saw("a task is restarted");
  if (policy.condition == RestartCondition::kNone ||
      (policy.condition == RestartCondition::kOnFailure && completed(&last))) {
    return fail("a task is restarted against the restart condition", last.name);
  }
  if (is_wanted(last.task) && timeline.now() < last.task.status.at + policy.delay) {
    return fail("a task is restarted before the restart delay has passed", last.name);
  }
  const auto restarts = std::ranges::count_if(runs, [&](const TaskRecord* record) {
    const Duration age = last.task.status.at - record->task.status.at;
    // A slot gets new attempts when its update is resumed, and when its old task ends.
    const auto ended_later = [&](const TaskRecord* old) {
      return old->generation != service.generation && old->task.status.at >= record->task.status.at;
    };
    const bool counts = record->task.created_at >= service.service.update.started_at &&
                        std::ranges::none_of(service.history_of(slot), ended_later);
    // A successor that a drain or a move created earlier is no restart.
    const bool restarted =
        record != &last &&
        (*std::next(std::ranges::find(runs, record)))->task.created_at >= record->task.status.at;
    return restarted && record->exited && counts &&
           (policy.window == Duration() || age < policy.window);
  });
  if (policy.most_attempts != 0 && restarts >= policy.most_attempts) {
    fail("a task is restarted more often than the restart policy allows", last.name);
  }
}

void StartJudge::judge_node(const std::string& slot, const NodeId& node) const {
  const Store& store = timeline.store();
  const std::string detail = slot + " on " + store.node_name(node);
  if (!timeline.eligible(node, service)) fail("a task is assigned to an unsuitable node", detail);
  if (const NodeId home = service.home_of(slot); !home.empty()) {
    if (node == home) return saw("a task stays with its volume");
    if (service.waits()) return fail("a slot does not wait for its node", detail);
    if (timeline.fits(home, service, slot)) return fail("a task leaves its volume", detail);
    return saw("a task cannot stay with its volume");
  }
  const TaskRecord* last = nullptr;
  for (const TaskRecord* record : service.history_of(slot)) {
    if (record->assigned_at != WallTime()) last = record;
  }
  if (last == nullptr || last->task.move_to.empty() || last->exited) return;
  if (node == last->task.move_to) return saw("a move reaches its target");
  if (timeline.fits(last->task.move_to, service)) fail("a move misses its target", detail);
}

void StartJudge::judge_release(const std::string& slot, const NodeId& node) const {
  const std::string detail = slot + " on " + timeline.store().node_name(node);
  // An adopted standby may start before the update has met a lowered maximum per node.
  const bool adopted =
      service.spec().task.placement.most_per_node != 0 &&
      slot_has(slot, nullptr, [](auto& other) { return other.standby() && other.adopted; });
  if (!adopted && !timeline.has_room(node, service))
    fail("a task starts on a node without room", detail);
  if (!timeline.reachable(node) || timeline.availability(node) == Availability::kDrain) {
    fail("a task starts on a node that is down or drained", detail);
  }
  if (service.starts_first()) return;
  if (slot_has(slot, nullptr, [this](const TaskRecord& other) { return occupies(other); })) {
    fail("stop-first gives a slot two live tasks on reachable nodes", slot);
  }
}

void StartJudge::judge_totals() const {
  if (service.service.is_global()) return;
  std::set<uint32_t> slots;
  for (const TaskId& id : change.start) slots.insert(timeline.task(id)->task.slot);
  for (const PlacedTask& placed : change.create) {
    if (timeline.task(placed.id) == nullptr && !placed.ready) slots.insert(placed.slot);
  }
  if (slots.empty()) return;
  for (const TaskRecord* record : service.tasks) {
    if (record->wanted() && !ends(*record)) slots.insert(record->task.slot);
  }
  const ServiceSpec& spec = service.spec();
  if (slots.size() > spec.replicas) fail("a service gets more replicas than it asks for", "");
  if (spec.most_concurrent == 0) return;
  if (slots.size() > spec.most_concurrent) fail("a job exceeds its concurrency", "");
  if (slots.size() == spec.most_concurrent) saw("a job reaches its concurrency");
}

void StartJudge::judge() {
  for (const TaskId& id : change.start) {
    const TaskRecord& record = *timeline.task(id);
    if (timeline.outdated(service, record) && record.task.revision != change.revision) {
      fail("an outdated standby is started", record.name);
    }
    judge_start(record.slot);
    if (record.alive()) judge_release(record.slot, record.task.node_id);
  }
  for (const PlacedTask& placed : change.create) {
    const std::string slot = service.slot_name(timeline.store(), placed.slot, placed.node);
    const TaskRecord* known = timeline.task(placed.id);
    const bool standby = known == nullptr
                             ? placed.ready
                             : known->standby() && std::ranges::count(change.start, placed.id) == 0;
    if (known == nullptr) standby ? judge_standby(slot) : judge_start(slot);
    if (placed.node.empty() || !placed.message.empty()) continue;
    judge_node(slot, placed.node);
    if (!standby) judge_release(slot, placed.node);
  }
  judge_totals();
}

}  // namespace

void judge_starts(const Proposed& proposed, Decision& decision) {
  StartJudge(proposed, decision).judge();
}

}  // namespace shoal::manager::service_sim
