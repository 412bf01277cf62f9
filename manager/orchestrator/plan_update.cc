#include "manager/orchestrator/plan_update.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "manager/orchestrator/placer.h"
#include "manager/orchestrator/port_swaps.h"
#include "manager/orchestrator/restart_policy.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

// An update's message is a summary that details may follow.
constexpr std::string_view kDetailSeparator = "; ";
// The whole message must stay below the 1,024 bytes that a command may carry.
constexpr size_t kMaxDetail = 400;

bool is_rolling_back(const Service& service) {
  return service.update.state == UpdateState::kRollingBack;
}

// An update that resumes an earlier one takes over the tasks that have neither run nor ended yet.
bool is_of_update(const Service& service, const Task& task) {
  if (task.revision != service.revision) return false;
  const WallTime since = service.update.started_at;
  const TaskStatus& status = task.status;
  if (task.created_at >= since) return true;
  if (status.running_at != WallTime()) return status.running_at > since;
  return !task.is_over() || status.at > since;
}

// Whether this update made it, and it ended by itself.
bool ended_in_update(const Service& service, const Task& task) {
  return task.is_over() && is_wanted(task) && is_of_update(service, task);
}

bool is_outdated(const Service& service, const Slot& slot) {
  return slot.old != nullptr && slot.old->revision != service.revision;
}

// Returns the slot's task of another revision that is or was the last to end, or null if the update
// only added the slot. Newer ones are successors that failed in an earlier update.
const Task* replaced_task(const Service& service, const Slot& slot) {
  const auto end_of = [](const Task* task) { return std::pair(!task->is_over(), task->status.at); };
  const Task* found = nullptr;
  for (const Task* task : slot.tasks) {
    if (task->revision == service.revision) continue;
    if (found == nullptr || end_of(task) >= end_of(found)) found = task;
  }
  return found;
}

// The restart policy applies to an update's own failed tasks.
std::optional<NextStart> next_in_update(const Service& service, const Slot& slot, WallTime now) {
  return ended_in_update(service, *slot.last) ? next_start(service, slot, now) : NextStart();
}

// Swarm counts every early exit as a failure. In a Compose project, a service may do its work once.
bool has_succeeded(const Service& service, const Task& task) {
  return task.status.state == TaskState::kComplete &&
         service.spec.task.restart.condition != RestartCondition::kAny &&
         service.spec.labels.contains(kComposeProjectLabel);
}

// Returns true for an early exit within the update's grace period, if the task is tried again.
bool is_excused(const Service& service, const Task& task) {
  if (!ended_early(task, config_of(service))) return false;
  const Duration grace = update_grace(service);
  const Restart& policy = service.spec.task.restart;
  return grace != Duration() && task.status.at < service.update.started_at + grace &&
         is_of_update(service, task) && task.status.state != TaskState::kRejected &&
         !has_succeeded(service, task) && may_restart(service, task) &&
         (policy.most_attempts == 0 || task.attempt < policy.most_attempts);
}

const Task* first_failure(const Service& service, const Slot& slot) {
  const auto found = std::ranges::find_if(slot.over, [&](const Task* task) {
    return is_of_update(service, *task) && ended_early(*task, config_of(service)) &&
           !has_succeeded(service, *task) && !is_excused(service, *task);
  });
  return found == slot.over.end() ? nullptr : *found;
}

// Returns the task that was waiting to take over when the slot's old task ended, or null.
const Task* direct_successor(const Service& service, const Slot& slot) {
  const Task* replaced = replaced_task(service, slot);
  if (replaced == nullptr || !replaced->is_over()) return nullptr;
  const WallTime end = replaced->status.at;
  const auto took_over = [&](const Task* task) {
    return task != nullptr && is_of_update(service, *task) && is_wanted(*task) &&
           !is_given_up(task->status) && task->created_at <= end &&
           (!task->is_over() || task->status.at > end);
  };
  const auto found = std::ranges::find_if(slot.tasks, took_over);
  if (found != slot.tasks.end()) return *found;
  return took_over(slot.ready) ? slot.ready : nullptr;
}

// Returns the task from which the slot's delay and monitoring period count: the update's first task
// that ran, or else its first failure. Later restarts must not prolong the update.
const Task* first_outcome(const Service& service, const Slot& slot) {
  const auto found = std::ranges::find_if(slot.tasks, [&](const Task* task) {
    return is_of_update(service, *task) && task->status.running_at != WallTime() &&
           !is_excused(service, *task);
  });
  if (found != slot.tasks.end()) return *found;
  // Failures while the old task still served do not end the turn of the task that replaces it.
  const Task* direct = direct_successor(service, slot);
  if (direct == nullptr || is_excused(service, *direct)) return first_failure(service, slot);
  return direct->is_over() ? direct : nullptr;
}

std::string shortened(std::string text) {
  if (text.size() <= kMaxDetail) return text;
  size_t end = kMaxDetail;
  // Do not cut a UTF-8 sequence.
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U) --end;
  text.resize(end);
  return text + "...";
}

class Updater {
 public:
  Updater(const Service& service, const Surroundings& around, const Slots& slots, WallTime now,
          Replacer& replacer, ServicePlan& plan)
      : service_(service),
        around_(around),
        slots_(slots),
        now_(now),
        replacer_(replacer),
        plan_(plan),
        how_(config_of(service)),
        back_(is_rolling_back(service)),
        stops_first_(stops_first(service)),
        all_slots_(slots.size() + around.parked.replicas) {}

  void run() {
    size_t failures = 0;
    const Task* failed = nullptr;
    for (const auto& [key, slot] : slots_) {
      const Task* task = first_failure(service_, slot);
      if (task == nullptr) continue;
      failures += slot.weight;
      if (failed == nullptr || task->status.at > failed->status.at) failed = task;
    }
    if (failed != nullptr && exceeds_failure_ratio(how_, failures, all_slots_)) {
      if (around_.parked.narrow) plan_.needs_all_slots = true;  // to name the latest failure
      return fail(*failed);
    }
    for (const auto& [key, slot] : slots_) {
      if (!slot.paused) assess(slot);
    }
    if (!proven_) {
      busy_ += watched_;
      resting_ += watched_;
    }
    if (!due_.empty() || busy_ + stalled_ != 0 || waits_) {
      take_turns();
      begin_swap();
      const UpdateStatus& status = service_.update;
      if (!status.summary.empty()) return report(status, status.summary);
      return report(status, back_ ? "rollback in progress" : "update in progress");
    }
    if (given_up_ != nullptr) return fail(*given_up_);
    UpdateStatus status = service_.update;
    status.state = back_ ? UpdateState::kRolledBack : UpdateState::kCompleted;
    status.completed_at = now_;
    status.summary.clear();
    report(std::move(status), back_ ? "rollback completed" : "update completed");
  }

  bool digest(const Slot& slot, SlotKind& kind) {
    if (!slot.paused) assess(slot);
    kind.begun = !due_.empty() && stops_first_ && slot.fresh == nullptr && slot.ready != nullptr &&
                 !is_pending(*slot.ready) && waits_for_.empty();
    if (kind.begun) {
      replacer_.replace(slot, slot.ready->attempt);
      note_slow(slot, slot.leaves);
    }
    kind.failed = first_failure(service_, slot) != nullptr;
    kind.busy = busy_ != 0;
    kind.resting = resting_ != 0;
    kind.watched = watched_ != 0;
    kind.proven = proven_;
    kind.waits = waits_;
    kind.explains = !waits_for_.empty();
    kind.due = !due_.empty();
    kind.retried = kind.due && ended_in_update(service_, *slot.last);
    kind.worth = kind.due ? worth_of(around_, slot) : 0;
    return given_up_ == nullptr;
  }

 private:
  void fail(const Task& task) {
    if (how_.on_failure == FailureAction::kRollback && !back_ && service_.previous) {
      plan_.roll_back = task.id;
      return;
    }
    plan_.update = service_.update;
    plan_.update->state = back_ ? UpdateState::kRollbackPaused : UpdateState::kPaused;
    plan_.update->summary.clear();
    plan_.update->message = std::string(back_ ? "rollback" : "update") +
                            " paused due to failure or early termination of task " + task.id.str();
  }

  void report(UpdateStatus status, std::string message) {
    std::string reason = status.stop_first_reason;
    if (reason.empty()) reason = replacer_.stop_first_reason();
    status.stop_first_reason = reason;
    if (!reason.empty()) {
      message.append(kDetailSeparator).append("start-first fell back to stop-first (");
      message.append(reason).append(")");
    }
    if (!waits_for_.empty()) message.append(kDetailSeparator).append(shortened(waits_for_));
    status.message = std::move(message);
    if (status != service_.update) plan_.update = std::move(status);
  }

  // The message names only the first slot that the update waits for.
  void wait_for(const Slot& slot, const std::string& what) {
    if (!waits_for_.empty()) return;
    const auto& [number, node] = slot.key;
    waits_for_ = "waiting for task " + service_.spec.name + "." +
                 (service_.is_global() ? node.str() : std::to_string(number)) + what;
  }

  void assess(const Slot& slot) {
    const bool outdated = is_outdated(service_, slot);
    if (outdated && slot.fresh == nullptr) return assess_unreplaced(slot);
    const Task* task = slot.current();
    const Task* outcome = outdated && !slot.runs() ? nullptr : first_outcome(service_, slot);
    const bool stopping = task == nullptr ? slot.leaves : is_stopping(task->status);
    // An added replica takes no turn, but the update ends only when that replica runs too.
    const bool added = replaced_task(service_, slot) == nullptr;
    const auto hold_up = [&] {
      busy_ += added ? 0 : slot.weight;
      waits_ = true;
    };
    if (outcome != nullptr && !stopping) {
      const bool ran = outcome->status.running_at != WallTime();
      const WallTime since = ran ? outcome->status.running_at : outcome->status.at;
      // While failures do not stop the update, a task must prove itself before the next slot's
      // turn.
      const bool on_trial = !outcome->is_over() && update_grace(service_) != Duration();
      const Duration rest = on_trial ? std::max(how_.delay, how_.monitor) : how_.delay;
      const bool monitored = !outcome->is_over() && is_ahead(plan_, since + how_.monitor, now_);
      if (!added && is_ahead(plan_, since + rest, now_)) {
        busy_ += slot.weight;
        resting_ += slot.weight;
      } else if (!added && monitored && !back_) {
        watched_ += slot.weight;
      }
      waits_ = waits_ || monitored;
      const bool cut_short = outcome->is_over() && outcome->status.at < since + how_.monitor;
      proven_ = proven_ || (ran && !monitored && !cut_short);
    } else if (task != nullptr && is_pending(*task)) {
      // A task that waits for the old one's room at its volume must get a turn, to fall back.
      const bool blocked =
          outdated && around_.room(*slot.old, nullptr).kind == Room::Kind::kAfterStop;
      if (blocked || around_.lacks_node(*task)) {
        stalled_ += slot.weight;
        if (outdated && !blocked && !slot.draining) without_room_.push_back(slot.old);
        if (!outdated && !added) vacated_ += slot.weight;
      } else {
        hold_up();
      }
      wait_for(slot, ": " + task->status.message);
      if (outdated && !slot.draining) due_.push_back(&slot);
    } else if (task != nullptr ? !slot.runs() : slot.leaves || is_being_refilled(slot)) {
      hold_up();
      note_slow(slot, stopping);
    }
  }

  // A slot that only waits for a restart is no reason to hold up the update.
  bool is_being_refilled(const Slot& slot) const {
    const Task* last = slot.last;
    const bool ended = last != nullptr && last->revision == service_.revision && last->is_over();
    const std::optional<NextStart> next = next_start(service_, slot, now_);
    return next && (!ended || next->at <= now_ || is_excused(service_, *last));
  }

  void assess_unreplaced(const Slot& slot) {
    const std::optional<NextStart> next = next_in_update(service_, slot, now_);
    if (!next) {
      given_up_ = slot.last;
      return;
    }
    note_retry(slot);
    if (slot.draining || is_ahead(plan_, next->at, now_)) {
      waits_ = true;
      if (slot.draining) wait_for(slot, " to leave its drained node");
      return;
    }
    const Task* ready = stops_first_ ? slot.ready : nullptr;
    const bool pending = ready != nullptr && is_pending(*ready) && !lacks_address(*ready);
    if (pending) wait_for(slot, ": " + ready->status.message);
    if (stops_first_ && around_.is_on(*slot.old, NodePhase::kHung) &&
        !can_be_left_behind(service_, around_, *slot.old)) {
      plan_.unstopped.push_back(slot.old);
      wait_for(slot, ": the disk or containerd of its node does not answer");
      waits_ = true;
    } else if (pending && around_.room(*slot.old, ready).kind == Room::Kind::kNone) {
      ++stalled_;
      without_room_.push_back(slot.old);
      replacer_.prepare(slot, next->attempt);
    } else {
      due_.push_back(&slot);
    }
  }

  void note_retry(const Slot& slot) {
    if (ended_in_update(service_, *slot.last) && is_given_up(slot.last->status)) {
      return wait_for(slot, ": " + slot.last->status.message);
    }
    if (first_failure(service_, slot) == nullptr) return;
    wait_for(slot, ": its replacement failed, and is tried again");
  }

  void note_slow(const Slot& slot, bool stopping) {
    if (is_outdated(service_, slot)) note_retry(slot);
    const Task* newest = slot.ready != nullptr ? slot.ready : slot.last;
    const WallTime since =
        std::max(service_.update.started_at, newest == nullptr ? now_ : newest->created_at);
    if (is_ahead(plan_, since + kSlowStep, now_)) return;
    const bool pulls = slot.ready != nullptr && slot.ready->status.state == TaskState::kPreparing;
    wait_for(slot, stopping ? " to stop" : pulls ? " to get its image" : " to start");
  }

  size_t parallelism() const { return how_.parallelism == 0 ? all_slots_ : how_.parallelism; }

  void begin_swap() {
    if (without_room_.empty() || busy_ != 0 || !has_host_ports(service_)) return;
    plan_.may_swap = true;
    const Task* old = around_.blocks_swap(without_room_);
    if (old == nullptr) return;
    if (around_.parked.narrow) plan_.needs_all_slots = true;  // to count the vacated slots
    if (vacated_ < parallelism()) replacer_.stop_for_swap(*old);
  }

  void take_turns() {
    // A slot that has begun keeps its turn. A slot that keeps failing is not to hold up the others,
    // and the tasks that are known to serve go last.
    std::ranges::stable_sort(due_, {}, [&](const Slot* slot) {
      return std::tuple(slot->ready == nullptr, ended_in_update(service_, *slot->last),
                        worth_of(around_, *slot));
    });
    const size_t limit = parallelism();
    // Docker's client only looks at the nodes that have a new task. It would report success during
    // the delay if it did not see the next one.
    bool announce = service_.is_global() && resting_ >= limit;
    size_t claimed = busy_ + stalled_;
    for (const Slot* slot : due_) claimed += slot->ready != nullptr ? slot->weight : 0;
    size_t new_turns = 0;
    for (const Slot* slot : due_) {
      const size_t steps = plan_.create.size() + plan_.stop.size();
      const uint32_t attempt =
          slot->fresh != nullptr
              ? slot->fresh->attempt
              : next_in_update(service_, *slot, now_).value_or(NextStart()).attempt;
      const bool has_turn = busy_ < limit;
      const bool overtakes = slot->fresh == nullptr && busy_ + stalled_ >= limit;
      if (has_turn &&
          (!overtakes || around_.room(*slot->old, slot->ready).kind != Room::Kind::kNone)) {
        // The room that was found is taken now, so the next plan must look again.
        if (replacer_.replace(*slot, attempt)) busy_ = overtakes ? limit : busy_ + 1;
        if (slot->ready != nullptr) note_slow(*slot, slot->leaves);
      } else if (slot->fresh == nullptr && (announce || slot->ready != nullptr)) {
        replacer_.prepare(*slot, attempt);
      }
      announce = false;
      const bool began = slot->ready == nullptr && plan_.create.size() + plan_.stop.size() > steps;
      if (began && ++new_turns == kSlotsPerPlan) return;
      if (slot->weight == 1 || busy_ >= limit) continue;
      // The turn now passes to the slots that this one stands for. Their order only matters if
      // some of them get no turn.
      if (slot->ready != nullptr && claimed <= limit) {
        busy_ += slot->weight - 1;
      } else {
        plan_.needs_all_slots = true;
      }
    }
  }

  const Service& service_;
  const Surroundings& around_;
  const Slots& slots_;
  const WallTime now_;
  Replacer& replacer_;
  ServicePlan& plan_;
  const UpdateConfig& how_;
  const bool back_;
  const bool stops_first_;
  const size_t all_slots_;

  std::vector<const Slot*> due_;    // whose old task may be replaced now
  size_t busy_ = 0;                 // slots that count against the parallelism
  size_t resting_ = 0;              // those of them that only wait for the delay
  size_t watched_ = 0;              // further slots, which count until `proven_`
  bool proven_ = false;             // A new task has outlasted the monitoring period.
  size_t stalled_ = 0;              // slots whose new task has no suitable node
  size_t vacated_ = 0;              // those of them whose old task has stopped
  bool waits_ = false;              // for a new task to be trusted, or to be tried again
  const Task* given_up_ = nullptr;  // a failed replacement that the restart policy does not retry
  std::string waits_for_;
  std::vector<const Task*> without_room_;  // old tasks whose successors have no suitable node
};

// Begins an update that the change of the spec did not begin.
void begin(const Service& service, const Slots& slots, WallTime now, ServicePlan& plan) {
  const UpdateState state = service.update.state;
  const auto any = [&](const auto& test) {
    return std::ranges::any_of(slots, [&](const auto& item) { return test(item.second); });
  };
  // The old tasks had all exited. Their replacements are monitored all the same.
  const auto has_exited = [&](const Slot& slot) {
    return !slot.is_inhabited() && slot.last != nullptr && is_wanted(*slot.last) &&
           slot.last->is_over() && slot.last->revision != service.revision;
  };
  // An update that went past a paused node goes on when that is active again.
  const auto is_behind = [&](const Slot& slot) {
    return is_outdated(service, slot) && slot.fresh == nullptr && !slot.paused;
  };
  if (state == UpdateState::kNone && any(has_exited)) {
    plan.update = {UpdateState::kUpdating, now, {}, "update in progress", {}};
  } else if ((state == UpdateState::kCompleted || state == UpdateState::kRolledBack) &&
             any(is_behind)) {
    const bool back = state == UpdateState::kRolledBack;
    plan.update = {back ? UpdateState::kRollingBack : UpdateState::kUpdating,
                   now,
                   {},
                   "resuming on a node that is no longer paused",
                   {}};
    plan.update->summary = plan.update->message;
  }
}

}  // namespace

const UpdateConfig& config_of(const Service& service) {
  return is_rolling_back(service) ? service.spec.rollback : service.spec.update;
}

void plan_update(const Service& service, const Surroundings& around, const Slots& slots,
                 WallTime now, Replacer& replacer, ServicePlan& plan) {
  if (!is_under_way(service.update)) return begin(service, slots, now, plan);
  Updater(service, around, slots, now, replacer, plan).run();
}

bool digest_update(const Service& service, const Surroundings& around, const Slots& slots,
                   WallTime now, Replacer& replacer, ServicePlan& plan, SlotKind& kind) {
  if (is_under_way(service.update)) {
    return Updater(service, around, slots, now, replacer, plan).digest(slots.begin()->second, kind);
  }
  begin(service, slots, now, plan);
  return true;
}

bool is_record_of_update(const Service& service, const Slot& slot, const Task& task) {
  return is_under_way(service.update) &&
         (&task == first_failure(service, slot) || &task == first_outcome(service, slot) ||
          &task == replaced_task(service, slot));
}

}  // namespace shoal::manager
