#include "worker/tasks/task_core.h"

#include <algorithm>

#include "base/types/error_reason.h"
#include "containers/lifecycle/adoption.h"
#include "containers/lifecycle/check_fault.h"
#include "containers/lifecycle/rules.h"
#include "model/registry.h"
#include "model/task_conditions.h"
#include "worker/tasks/task_messages.h"

namespace shoal::worker {
namespace {

using manager::TaskReason;
using manager::TaskState;
using manager::TaskStatus;
using Kind = TaskStep::Kind;
using State = TaskContainer::State;
using Health = TaskContainer::Health;

constexpr char kGivenUpPrefix[] = "the node gave up the task: ";

bool is_over(const TaskStatus& status) { return status.state > TaskState::kRunning; }

}  // namespace

void TaskCore::assign(const Assignments& news, Moment at, Duration delay) {
  evicted_ = false;
  std::vector<TaskId> touched = news.removed_tasks;
  if (news.complete) {
    for (const auto& [id, held] : held_) touched.push_back(id);
  }
  for (const TaskId& id : touched) {
    if (const auto found = held_.find(id); found != held_.end()) found->second.assigned = false;
  }
  for (const TaskId& id : news.removed_tasks) {
    if (const auto found = held_.find(id); found != held_.end()) {
      found->second.disposal = Kind::kRemove;
    }
  }
  for (const AssignedTask& task : news.tasks) {
    take(task, news.complete, at);
    Held& held = held_.at(task.task.id);
    if (held.may_stop && held.stop_at == Instant{INT64_MIN}) held.stop_at = at.now + delay;
    touched.push_back(task.task.id);
  }
  assigned_ = assigned_ || news.complete;
  if (assigned_ && !looked_ && (news.complete || !news.tasks.empty())) look();
  for (const TaskId& id : touched) advance(id, at);
}

void TaskCore::evict(Moment at) {
  assigned_ = evicted_ = true;
  for (auto& [id, held] : held_) held.assigned = false;
  if (!looked_) look();
  advance_all(at);
}

void TaskCore::take(const AssignedTask& task, bool complete, Moment at) {
  const TaskId& id = task.task.id;
  Held& held = held_.try_emplace(id, Held{.inherited = complete && !looked_}).first->second;
  held.assigned = true;
  held.disposal = task.task.desired == TaskState::kRemove ? Kind::kRemove : Kind::kKeepVolumes;
  held.wanted = task.task.desired <= TaskState::kRunning;
  held.held_back = task.task.desired == TaskState::kReady || task.wait;
  held.may_recover = task.may_recover;
  held.may_be_unhealthy = task.may_be_unhealthy;
  held.keeps_volumes = task.keeps_volumes;
  // A new leader asks anew who still sends to it; it is on its way out all the same.
  held.may_stop = held.may_stop || (task.stop && !held.wanted);
  // For a wanted task, the leader answers a shutdown of the host, which may be over by now.
  held.drained = task.stop && host_stopping_;
  if (!task.spec.image.empty()) {
    held.image = manager::image_to_run(task.spec);
    held.pull_key = PullBackoff::key_of(task);
  }
  if (!task.service_name.empty()) {
    const uint32_t slot = task.task.slot;
    held.slot =
        task.service_name + "." + (slot != 0 ? std::to_string(slot) : task.task.node_id.str());
  }
  const TaskStatus& known = task.task.status;
  if (known.state == TaskState::kAssigned || known.state == TaskState::kReady) {
    held.note = known.message;
  }
  // After a start of this daemon the managers remember; and a task that they gave up is over.
  if (known.state > held.status.state && !is_over(held.status)) {
    held.status = known;
    held.status.running_at = {};  // by their clock, and they keep it
    if (!looked_ && !known.container.empty()) {
      doubt_at_ = std::min(doubt_at_, at.now + kDoubtAfter);
      if (boot_grace_end_) presume_at_ = std::min(presume_at_, at.now + kPresumeAfter);
    }
    if (manager::is_stopping(known)) {
      held.fault = TaskStatus{TaskState::kFailed, at.wall, {}, known.message};
    }
  }
  become(id, held, TaskState::kAccepted, "", at);
  if (is_known(held.status, known)) {
    untold_.erase(id);
  } else if (complete) {
    tell(id, held, at);
  }
}

void TaskCore::look() {
  if (looking_) return;
  looking_ = true;
  look_at_ = Instant::max();
  steps_.push_back({Kind::kLook, {}, {}});
}

void TaskCore::looked(const Result<Found>& found, Moment at) {
  looking_ = false;
  if (found) {
    looked_ = true;
    doubt_at_ = presume_at_ = Instant::max();
    for (const auto& [id, container] : *found) {
      Held& held = held_[id];
      held.interrupted = container.stopped;
      held.may_run = true;
      if (!held.container || held.container->number < container.number) held.container = container;
    }
  } else {
    runs_nothing_ = boot_grace_end_ || found.error().code == ErrorClass::kNotFound;
    look_at_ = at.now + look_backoff_.next();
    if (boot_grace_end_ && presume_at_ != Instant::max()) {
      if (at.now < *boot_grace_end_) look_at_ = std::min(look_at_, *boot_grace_end_);
      if (at.now >= *boot_grace_end_) presume_at_ = at.now;
    }
    // Those that may have a container wait for the answer.
    for (auto& [id, held] : held_) {
      const bool is_new = held.assigned && held.status.container.empty() && !hang_.gives_up();
      if (is_new) become(id, held, TaskState::kRejected, found.error().message, at);
    }
  }
  advance_all(at);
}

void TaskCore::changed(const TaskId& task, TaskContainer container, Moment at) {
  const auto found = held_.find(task);
  if (found == held_.end() && container.state == State::kGone) return;
  Held& held = held_[task];
  if (held.container && held.container->number > container.number) return;
  // Those of an older release's container are found only once, when the daemon starts.
  if (held.container && container.shared_paths.empty()) {
    container.shared_paths = held.container->shared_paths;
  }
  held.container = std::move(container);
  retries_.erase(task);
  advance(task, at);
}

void TaskCore::done(const TaskStep& step, const Result<std::string>& result, Moment at) {
  if (step.kind == Kind::kFetch) {
    return fetched(step.subject, result ? ok_status() : Status(result.error()), at);
  }
  if (step.kind == Kind::kFind) return found_image(step, result.ok(), at);
  const auto found = held_.find(step.task);
  if (found == held_.end()) return;
  Held& held = found->second;
  held.busy = false;
  const bool postponed = !result && result.error().reason == ErrorReason::kStartPostponed;
  held.may_run = held.may_run || (step.kind == Kind::kStart && !postponed);
  hang_.returned(step.task);
  if (result) held.step_backoff.reset();
  const bool begins = step.kind == Kind::kMake || step.kind == Kind::kStart;
  const bool is_gone = !result && result.error().code == ErrorClass::kNotFound;
  const bool waits = !result && result.error().reason == ErrorReason::kSecondWriter;
  if (begins && !result && !waits && !postponed) {
    if (step.kind == Kind::kStart && !is_over(held.status)) {
      held.status.exit_code = lifecycle::exit_code_of_failure(result.error());
    }
    reject(step.task, held, result.error(), at);
  } else if (step.kind == Kind::kMake) {
    held.container = TaskContainer{.id = *result};
  } else if (!begins && (is_gone || (result && step.kind != Kind::kStop))) {
    held.container.reset();
  } else if (!result || held.has(begins ? State::kMade : State::kRuns)) {
    // It failed, or the news of its effect are on their way here.
    retries_[step.task] = at.now + (result || begins ? kTryAgain : held.step_backoff.next());
    const TaskReason reason = waits ? TaskReason::kStorageInUse : TaskReason::kNone;
    if (!result) become(step.task, held, held.status.state, result.error().message, at, reason);
  }
  advance(step.task, at);
}

void TaskCore::set_lost(const TaskId& id, bool lost, Moment at) {
  const auto found = held_.find(id);
  if (found != held_.end() && std::exchange(found->second.lost, lost) != lost) advance(id, at);
}

void TaskCore::doubt(const TaskId& id, Held& held, Moment at) {
  if (!manager::is_serving(held.status)) return;
  become(id, held, TaskState::kRunning, kUnseenTask, at, TaskReason::kUnseen);
}

void TaskCore::presume_without_containerd(Moment at) {
  const bool ended = at.now >= presume_at_;
  doubt_at_ = Instant::max();
  if (ended) presume_at_ = Instant::max();
  for (auto& [id, held] : held_) {
    doubt(id, held, at);
    if (!ended || is_over(held.status) || held.status.container.empty()) continue;
    held.status.exit_code = lifecycle::kLostExitCode;
    become(id, held, held.wanted ? TaskState::kFailed : TaskState::kShutdown, kEndedByReboot, at,
           TaskReason::kRebooted);
  }
}

void TaskCore::found_image(const TaskStep& step, bool usable, Moment at) {
  const auto held = held_.find(step.task);
  if (held == held_.end()) return;
  held->second.finding = false;
  if (!usable || !fetches_.leave(step.task, step.subject)) return;
  held->second.has_image = true;
  advance(step.task, at);
}

void TaskCore::fetched(const std::string& image, const Status& result, Moment at) {
  std::set<PullBackoff::Key> failed;
  for (const TaskId& id : fetches_.finish(image)) {
    const auto found = held_.find(id);
    if (found == held_.end()) continue;
    const PullBackoff::Key& key = found->second.pull_key;
    if (result) {
      backoff_.succeeded(key);
    } else if (failed.insert(key).second) {
      backoff_.failed(key, result.error().message, at.now);
    }
    found->second.has_image = result.ok();
    if (!result) reject(id, found->second, result.error(), at);
    advance(id, at);
  }
}

void TaskCore::tick(Moment at) {
  if (at.now >= look_at_) look();
  if (hang_.tick(at.now)) advance_all(at);
  if (at.now >= std::min(doubt_at_, presume_at_)) presume_without_containerd(at);
  const auto is_open = [this](const TaskId& id) {
    return held_.contains(id) && !is_over(held_.at(id).status);
  };
  for (const std::string& image : fetches_.take_delayed(at.now, is_open)) {
    steps_.push_back({Kind::kFetch, {}, image});
  }
  for (const TaskId& id : std::exchange(blocked_, {})) advance(id, at);
  std::vector<TaskId> due;
  for (const auto& [id, when] : retries_) {
    if (when <= at.now) due.push_back(id);
  }
  for (const ImageFetches::Late& late : fetches_.take_late(at.now)) {
    if (late.first) {
      due.push_back(late.task);
    } else if (is_open(late.task) && !std::exchange(held_.at(late.task).finding, true)) {
      steps_.push_back({Kind::kFind, late.task, late.image});
    }
  }
  for (const TaskId& id : due) {
    retries_.erase(id);
    advance(id, at);
  }
}

void TaskCore::set_host_stopping(bool stopping, Moment at) {
  host_stopping_ = stopping;
  for (auto& [id, held] : held_) held.drained = false;
  advance_all(at);
}

void TaskCore::set_hang(const Hang& hang, Moment at) {
  if (hang == hang_.hang()) return;
  hang_.set(hang, at.now);
  advance_all(at);
}

std::vector<TaskId> TaskCore::take_stuck(Moment at) {
  std::vector<TaskId> due = hang_.take_due(at.now);
  std::erase_if(
      due, [this](const TaskId& id) { return !held_.contains(id) || !is_stuck(held_.at(id)); });
  return due;
}

bool TaskCore::is_stuck(const Held& held) const {
  if (!held.assigned || held.status.state >= TaskState::kRunning) return false;
  if (held.may_run || (held.inherited && !looked_)) return false;
  if (!held.container) return true;
  return held.has(State::kMade) && (held.busy || (!held.held_back && blocker_of(held) == nullptr));
}

void TaskCore::give_up(const TaskId& id, Moment at) {
  Held& held = held_.at(id);
  if (held.busy) hang_.abandoned(id);
  fetches_.leave(id, held.image);
  if (!held.wanted) return become(id, held, TaskState::kShutdown, "", at);
  become(id, held, TaskState::kRejected, kGivenUpPrefix + hang_.hang().cause, at,
         TaskReason::kGivenUp);
}

void TaskCore::reject(const TaskId& id, Held& held, const Error& error, Moment at) {
  if (hang_.gives_up() && lifecycle::is_transient(error) && is_stuck(held)) return give_up(id, at);
  const std::optional<Shortage> shortage = lifecycle::start_shortage(error, shortages_);
  // An image may be too large for every node.
  if (!shortage || (shortage == Shortage::kDisk && !held.has_image && !held.container)) {
    return become(id, held, TaskState::kRejected, error.message, at);
  }
  become(id, held, TaskState::kRejected, kGivenUpPrefix + error.message, at, TaskReason::kGivenUp);
}

bool TaskCore::is_drained() const {
  return assigned_ && std::ranges::none_of(held_, [](const auto& each) {
           const Held& held = each.second;
           const bool serves = held.assigned && held.status.state == TaskState::kRunning;
           return serves && !held.drained && !held.may_stop;
         });
}

void TaskCore::advance_all(Moment at) {
  for (auto each = held_.begin(); each != held_.end();) advance(TaskId((each++)->first), at);
}

// The next step about a task, if there is one and none is under way.
void TaskCore::advance(const TaskId& id, Moment at) {
  const auto found = held_.find(id);
  if (found == held_.end()) return;
  Held& held = found->second;
  if (!held.assigned) untold_.erase(id);  // nobody wants to know
  if (held.assigned && held.status.state < TaskState::kRunning) hang_.watch(id, at.now);
  adopt_volumes(id, held, at);
  if (held.busy) return;
  const bool has_container = held.container && !held.has(State::kGone);
  if (!held.assigned && !has_container) {
    retries_.erase(id);
    held_.erase(found);
    return;
  }
  if (!looked_ || retries_.contains(id)) return;
  const bool runs = held.has(State::kRuns);
  if (!held.assigned) {
    if (runs && !evicted_ && held.disposal == Kind::kKeepVolumes) {
      held.disposal = Kind::kKeepContainer;
    }
    return step(id, held, runs ? Kind::kStop : held.disposal);
  }
  if (is_over(held.status)) {
    if (runs) step(id, held, Kind::kStop);
  } else if (has_container) {
    go_on(id, held, at);
  } else {
    begin(id, held, at);
  }
}

void TaskCore::begin(const TaskId& id, Held& held, Moment at) {
  if (held.may_stop || !held.wanted) return become(id, held, TaskState::kShutdown, "", at);
  if (held.status.state > TaskState::kPreparing) {
    return become(id, held, TaskState::kFailed,
                  "the task's container is gone or unreadable: it was removed manually, or its "
                  "record in containerd is lost or damaged",
                  at, predates_boot(held) ? TaskReason::kRebooted : TaskReason::kNone);
  }
  if (host_stopping_) return;
  if (hang_.holds(held.inherited)) return become(id, held, TaskState::kPreparing, kHeldByHang, at);
  if (held.has_image) {
    become(id, held, TaskState::kPreparing, "", at);
    return step(id, held, Kind::kMake);
  }
  const auto wait = fetches_.join(id, held.image, backoff_.delaying(held.pull_key, at.now), at.now);
  if (wait.fetch) steps_.push_back({Kind::kFetch, {}, held.image});
  become(id, held, TaskState::kPreparing, wait.message, at);
}

// One that has a container.
void TaskCore::go_on(const TaskId& id, Held& held, Moment at) {
  if (held.has(State::kEnded)) {
    const int32_t code = held.container->exit_code;
    held.status.exit_code = code;
    if (held.fault) {
      become(id, held, TaskState::kFailed, held.fault->message, at, TaskReason::kUnhealthy);
      // An update's monitor counts until the failure, however long the container takes to stop.
      held.status.at = held.fault->at;
      return;
    }
    if (held.may_stop || !held.wanted) return become(id, held, TaskState::kShutdown, "", at);
    if (host_stopping_ || held.interrupted) {
      return become(id, held, TaskState::kShutdown, "stopped by a shutdown of the host", at);
    }
    if (predates_boot(held) && manager::may_have_been_killed(code)) {
      const std::string why = "exit code " + std::to_string(code) + ": the host rebooted";
      return become(id, held, TaskState::kFailed, why, at, TaskReason::kRebooted);
    }
    if (code == 0) return become(id, held, TaskState::kComplete, "", at);
    return become(id, held, TaskState::kFailed, why_failed(id, *held.container), at);
  }
  if (held.has(State::kMade)) {
    if (held.may_stop || !held.wanted) return become(id, held, TaskState::kShutdown, "", at);
    if (host_stopping_) return;
    if (held.held_back) return become(id, held, TaskState::kReady, held.note, at);
    if (const TaskId* blocker = blocker_of(held)) {
      blocked_.insert(id);
      return become(id, held, TaskState::kReady, "waiting for task " + blocker->str() + " to stop",
                    at);
    }
    if (hang_.holds(held.inherited)) return become(id, held, TaskState::kReady, kHeldByHang, at);
    if (held.status.state < TaskState::kStarting) become(id, held, TaskState::kStarting, "", at);
    held.started = true;
    return step(id, held, Kind::kStart);
  }
  if (host_stopping_) return;  // A health check may fail while the container stops.
  if (at.now < held.stop_at && held.status.state == TaskState::kRunning) {
    retries_[id] = held.stop_at;
    return;
  }
  if (held.may_stop || held.fault) return step(id, held, Kind::kStop);
  if (held.container->health == Health::kUnhealthy) return handle_unhealthy(id, held, at);
  if (held.lost) return doubt(id, held, at);
  const bool starts = held.container->health == Health::kStarting;
  if (!starts) return become(id, held, TaskState::kRunning, "", at);
  become(id, held, TaskState::kStarting, held.container->unready, at);
}

void TaskCore::step(const TaskId& id, Held& held, Kind kind) {
  // Many programs take a second stop signal as the order to exit without saving.
  if (host_stopping_ && kind == Kind::kStop) return;
  held.busy = true;
  steps_.push_back({kind, id, held.container ? held.container->id : std::string()});
}

void TaskCore::become(const TaskId& id, Held& held, TaskState state, std::string_view message,
                      Moment at, TaskReason reason) {
  TaskStatus& status = held.status;
  if (is_over(status) || state < status.state) return;
  std::string said = task_message_of(message);
  if (state == status.state && manager::already_says(status, reason, said)) return;
  if (state != status.state) status.at = at.wall;
  if (state != status.state && state == TaskState::kRunning) status.running_at = at.wall;
  status.state = state;
  status.reason = reason;
  status.message = std::move(said);
  if (held.container) status.container = held.container->id;
  // is_known() ignores the PID and the ports.
  const bool runs = state == TaskState::kRunning && held.has(State::kRuns);
  status.pid = runs ? held.container->pid : 0;
  status.ports.clear();
  if (runs && held.container->ports.size() <= manager::kMaxReportedPorts) {
    status.ports = held.container->ports;
  }
  tell(id, held, at);
}

void TaskCore::tell(const TaskId& id, const Held& held, Moment at) {
  if (!held.assigned) return;
  const bool passes = held.status.state < TaskState::kRunning;
  const Instant when = at.now + (passes ? kTellDelay : Duration::zero());
  Instant& next = untold_.try_emplace(id, when).first->second;
  next = std::min(next, when);
}

std::vector<TaskStep> TaskCore::take_steps() { return std::exchange(steps_, {}); }

std::vector<manager::TaskReport> TaskCore::take_reports(Moment at) {
  std::vector<manager::TaskReport> out;
  for (auto& [id, when] : untold_) {
    if (when > at.now) continue;
    out.push_back({id, held_.at(id).status});
    when = at.now + kTellAgain;
  }
  return out;
}

Instant TaskCore::next_deadline() const {
  Instant out =
      std::min({look_at_, doubt_at_, presume_at_, hang_.next_deadline(), fetches_.next_deadline()});
  for (const auto* times : {&untold_, &retries_}) {
    for (const auto& [id, when] : *times) out = std::min(out, when);
  }
  return out;
}

}  // namespace shoal::worker
