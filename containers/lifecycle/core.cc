#include "containers/lifecycle/core.h"

#include <algorithm>
#include <utility>

#include "containers/lifecycle/adoption.h"
#include "containers/lifecycle/rules.h"

namespace shoal::worker::lifecycle {

using Kind = Step::Kind;

void Core::receive(Input input, Moment at) {
  at_ = at;
  if (const auto* done = std::get_if<StepDone>(&input)) {
    SHOAL_CHECK(then_ != nullptr, "no step is in progress");
    leases_.note(done->has_leases);
    std::exchange(then_, nullptr)(*done);
  } else if (const auto* changed = std::get_if<Reconfigure>(&input)) {
    settings_ = changed->settings;
  } else {
    queue_.push_back(std::move(input));
  }
  tick(at);
}

void Core::tick(Moment at) {
  at_ = at;
  while (!then_) {
    outbox_.publish(state_);
    if (gone_ || !needs_repair()) {
      repair_backoff_.reset();
      repair_at_ = Instant::max();
    } else if (repair_at_ == Instant::max()) {
      repair_at_ = at.now + repair_backoff_.next();
    }
    if (!queue_.empty()) {
      handle(queue_.front());
      queue_.pop_front();
    } else if (next_deadline() <= at.now) {
      on_deadline();
    } else {
      return;
    }
  }
}

Instant Core::next_deadline() const {
  if (then_ || gone_) return Instant::max();
  return std::min({waiters_.next_deadline(), restart_at_, health_.next_deadline(), repair_at_});
}

void Core::handle(const Input& input) {
  if (const auto* request = std::get_if<Request>(&input)) {
    admit(*request);
  } else if (const auto* left = std::get_if<HangUp>(&input)) {
    waiters_.hang_up(left->client);
  } else if (const auto* probed = std::get_if<Probed>(&input)) {
    health_.finish(*probed, state_, outbox_.change, at_);
  } else if (const auto* exited = std::get_if<Exited>(&input)) {
    if (watching_ && exited->run == state_.run) finish_run(exited->exit_code, finished);
  } else if (std::holds_alternative<ReviewNetworks>(input)) {
    leases_.request_review();
    if (state_.is_active()) tend_leases(finished);
  } else if (const auto* owners = std::get_if<OwnersRun>(&input)) {
    follow_owners(*owners);
  } else if (watching_ && std::get<OutOfMemory>(input).run == state_.run) {
    note_oom();
    save(finished);
  }
}

// Establishes what most commands assume: the container exists, and its state is known.
void Core::admit(const Request& request) {
  const Request::Command& command = request.command;
  if (gone_ || (!created_ && !is_one_of<Create, Adopt, Remove>(command))) {
    const bool satisfied = gone_ && is_one_of<Wait, Remove, Stop, Settle>(command);
    return reply(request.client, satisfied ? ok_status() : no_such_container(settings_));
  }
  const Then again = [this, request](const StepDone& done) {
    done.status ? admit(request) : reply(request.client, done.status);
  };
  if (!state_.settled && !(is_one_of<Wait>(command) && state_.is_active()))
    return inspect(kNoClient, again);
  // A start that failed may have left a process behind, which must not outlive a stop.
  if (is_one_of<Stop, Kill>(command) && task_remains_) return delete_task(true, again);
  std::visit([&](const auto& each) { on(request.client, each); }, command);
}

void Core::on(ClientId client, const Create&) {
  run({Kind::kCreate, client}, [=, this](const StepDone& made) {
    created_ = made.status.ok();
    if (created_) return reply(client, ok_status());
    doomed_ = true;
    conclude(false, [=, this](const StepDone&) { reply(client, made.status); });
  });
}

// containerd gives a shim two seconds to report its task's state. After that, it lists the task as
// unknown or omits it. Neither means that the task ended, so the container keeps its stored state
// and is left untouched until its shim answers.
void Core::on(ClientId client, const Adopt& adopt) {
  created_ = true;
  booted_at_ = adopt.booted_at;
  leases_.note(adopt.has_leases);
  state_ = adopt.stored;
  state_.run = 1;
  state_.settled = false;
  if (!adopt.listed) {
    return inspect(client, [=, this](const StepDone& done) {
      if (!done.status) reply(client, done.status);
    });
  }
  if (adopt.listed->status != Task::Status::kUnknown)
    return resume(*adopt.listed, client, finished);
  reply(client, shim_does_not_answer(settings_));
}

void Core::on(ClientId client, const Start& start) {
  if (doomed_) return reply(client, marked_for_removal("started"));
  const Status allowed = check_start(settings_, state_, start.lacks_files, at_.host_stopping);
  if (!allowed && !state_.is_active()) set_pending_restart(std::nullopt);
  if (!allowed || state_.is_running()) return reply(client, allowed);
  last_delay_ = {};
  state_.restarts = 0;
  launch(client);
}

void Core::on(ClientId client, const Stop& stop) {
  restart_event_due_ = stop.restarting;
  if (!state_.is_active()) {
    if (!stop.restarting) set_pending_restart(std::nullopt);
    leases_.hold_for_restart(stop.restarting, at_.now);
    const Then answer = [=, this](const StepDone&) { reply(client, ok_status()); };
    return tend_leases([=, this](const StepDone&) { save(answer); });
  }
  halt(
      {.client = client, .announces = !stop.silent, .restarts = stop.restarting, .escalates = true},
      stop.signal, stop.timeout.value_or(settings_.stop_timeout));
}

void Core::on(ClientId client, const Kill& kill) {
  if (const Status allowed = check_kill(settings_, state_); !allowed) return reply(client, allowed);
  if (kill.signal == kSigKill) return halt({client}, kSigKill, kKillTimeout);
  if (is_stop_signal(settings_, kill.signal)) return halt({client}, kill.signal, std::nullopt);
  if (!state_.is_running()) return reply(client, ok_status());
  send_signal(kill.signal, false, [=, this](const StepDone& sent) { reply(client, sent.status); });
}

void Core::on(ClientId client, const Pause&) {
  if (const Status allowed = check_pause(settings_, state_); !allowed)
    return reply(client, allowed);
  freeze(true, [=, this](const StepDone& done) { reply(client, done.status); });
}

void Core::on(ClientId client, const Unpause&) {
  const Status allowed = check_unpause(settings_, state_);
  if (!allowed) return reply(client, allowed);
  freeze(false, [=, this](const StepDone& done) { reply(client, done.status); });
}

void Core::on(ClientId client, const ChangeNetworks&) {
  if (doomed_ || waiters_.any(&Stopper::removes)) {
    return reply(client, marked_for_removal("connected to or disconnected from a network"));
  }
  run({Kind::kChangeNetworks, client}, [=, this](const StepDone& changed) {
    if (!changed.status) return reply(client, changed.status);
    unsaved_ = true;
    save([=, this](const StepDone& saved) { reply(client, saved.status); });
  });
}

void Core::on(ClientId client, const Remove& remove) {
  const Status allowed = check_remove(settings_, state_, remove.force);
  if (!allowed) return reply(client, allowed);
  halt({.client = client, .removes = true, .volumes = remove.volumes, .escalates = true}, kSigKill,
       kKillTimeout);
}

void Core::on(ClientId client, const FinishRemoval&) {
  if (state_.is_running()) return reply(client, check_remove(settings_, state_, false));
  doomed_ = true;
  halt({.client = client, .removes = true}, kSigKill, std::nullopt);
}

void Core::on(ClientId client, const Wait& wait) {
  const bool for_state =
      wait.until == Wait::Until::kInactive || wait.until == Wait::Until::kNotRunning;
  if (for_state && !state_.is_active()) return reply(client, ok_status());
  waiters_.add(client, wait.until);
}

void Core::on_deadline() {
  if (waiters_.next_deadline() <= at_.now) {
    Stopper stopper = waiters_.take_overdue();
    if (!std::exchange(stopper.escalates, false)) {
      restart_event_due_ = false;
      if (stopper.restarts) set_pending_restart(std::nullopt);
      return reply(stopper.client, survived_kill(settings_));
    }
    send_signal(kSigKill, true, [this, stopper](const StepDone&) mutable {
      stopper.deadline = at_.now + kKillTimeout;
      waiters_.add(stopper);
    });
  } else if (restart_at_ <= at_.now) {
    restart_now();
  } else if (health_.next_deadline() <= at_.now) {
    emit(health_.launch());
  } else {
    repair_at_ = Instant::max();
    if (!state_.settled) return inspect(kNoClient, finished);
    must_stop_for_restart() ? stop_for_restart() : repair(finished);
  }
}

void Core::launch(ClientId client) {
  run({Kind::kPrepare, client}, [=, this](const StepDone& prepared) {
    prepared.status ? create_task(client, true) : fail_start(client, prepared);
  });
}

void Core::create_task(ClientId client, bool replaces_leftover) {
  run({Kind::kCreateTask}, [=, this](const StepDone& made) {
    if (made.status) return start_task(client, made.task.pid);
    if (replaces_leftover && made.status.error().code == ErrorClass::kAlreadyExists) {
      return delete_task(true, [=, this](const StepDone&) { create_task(client, false); });
    }
    if (is_transient(made.status)) task_remains_ = true;
    fail_start(client, made);
  });
}

void Core::start_task(ClientId client, uint32_t pid) {
  const Then started = [=, this](const StepDone& done) {
    if (!done.status) {
      return delete_task(true, [=, this](const StepDone&) { fail_start(client, done); });
    }
    state_.begin_run(pid, at_.wall, settings_.health.has_value());
    outbox_.change.events.push_back(Event::kStart);
    if (std::exchange(restart_event_due_, false)) outbox_.change.events.push_back(Event::kRestart);
    outbox_.change.notify = true;
    restart_at_ = Instant::max();
    task_remains_ = false;
    watching_ = true;
    emit(Watch{state_.run});
    health_.begin(state_, at_);
    reply(client, ok_status());  // The client does not wait for the disk.
    unsaved_ = true;
    save(finished);
  };
  run({Kind::kAttach, client, pid}, [=, this](const StepDone& attached) {
    attached.status ? run({Kind::kStartTask, client, pid}, started) : started(attached);
  });
}

// Ends the run or cancels the restart. Without a timeout, the reply does not wait for the exit.
void Core::halt(Stopper stopper, uint32_t signal, std::optional<Duration> timeout) {
  // A task is started by its service, which has its secrets.
  const bool starts_again = stopper.restarts && timeout && !settings_.is_task;
  set_pending_restart(starts_again ? std::optional(PendingRestart{signal, *timeout})
                                   : std::nullopt);
  if (!state_.is_running()) {
    const bool cancels = state_.is_active();
    if (cancels) {
      state_.phase = Phase::kExited;
      restart_at_ = Instant::max();
      // An exit from before the boot would make the next daemon start the container again.
      if (state_.finished_at < booted_at_) state_.finished_at = at_.wall;
      if (stopper.announces) outbox_.change.events.push_back(Event::kStop);
      state_.stopped = outbox_.change.notify = unsaved_ = true;
    }
    waiters_.add(stopper);
    return conclude(cancels, finished);
  }
  state_.stopped = true;
  // If this daemon is killed now, the next one must not apply the restart policy.
  if (settings_.restart.condition != RestartCondition::kNo) unsaved_ = true;
  save([=, this](const StepDone&) {
    send_signal(signal, false, [=, this](const StepDone& sent) {
      if (!sent.status) restart_event_due_ = false;
      if (!sent.status) set_pending_restart(std::nullopt);
      if (!sent.status || !timeout) return reply(stopper.client, sent.status);
      await_exit(stopper, *timeout);
    });
  });
}

void Core::send_signal(uint32_t signal, bool all, const Then& then) {
  outbox_.change.events.push_back(Event::kKill);
  outbox_.change.signal = signal;
  run({.kind = Kind::kSignal, .signal = signal, .all = all}, [=, this](const StepDone& sent) {
    // kNotFound means that the process has just exited.
    if (!sent.status)
      return then(sent.status.error().code == ErrorClass::kNotFound ? StepDone() : sent);
    if (!state_.paused || !ends_pause(settings_, signal)) return then(sent);
    // This may fail, because some versions of runc thaw the container themselves for SIGKILL.
    freeze(false, [=](const StepDone&) { then(sent); });
  });
}

void Core::freeze(bool paused, const Then& then) {
  run({paused ? Kind::kPause : Kind::kResume}, [=, this](const StepDone& done) {
    if (done.status) {
      set_paused(paused);
      return save(then);
    }
    if (is_transient(done.status)) state_.settled = false;
    const std::string verb = paused ? "pause" : "unpause";
    then({done.status.error().wrap("cannot " + verb + " container " + settings_.name)});
  });
}

void Core::set_paused(bool paused) {
  if (std::exchange(state_.paused, paused) == paused) return;
  // Docker reports it as unhealthy until a check passes again. A task would be replaced for that.
  if (paused && state_.health != Health::kNone && !settings_.is_task) {
    state_.health = Health::kUnhealthy;
  }
  health_.pause_changed(state_, at_);
  outbox_.change.events.push_back(paused ? Event::kPause : Event::kUnpause);
  unsaved_ = true;
}

void Core::note_oom() {
  if (std::exchange(state_.oom_killed, true)) return;
  outbox_.change.events.push_back(Event::kOom);
  unsaved_ = true;
}

void Core::finish_run(int32_t exit_code, const Then& then) {
  watching_ = lacks_endpoints_ = false;
  health_.end();
  // After the boot, the task must not count as complete.
  if (at_.host_stopping && settings_.is_task) state_.stopped = true;
  // The event for an OOM kill may arrive after the exit, or while no daemon runs.
  const bool suspect = exit_code != 0 || settings_.has_memory_limit;
  run_if(suspect, {Kind::kCheckOom}, [=, this](const StepDone& checked) {
    if (checked.oom_killed) note_oom();
    // A signal costs a run of runc. After an exit, deleting the task kills the other processes.
    delete_task(false, [=, this](const StepDone&) {
      run({Kind::kRelease}, [=, this](const StepDone&) {
        note_exit(exit_code);
        conclude(true, then);
      });
    });
  });
}

void Core::note_exit(int32_t exit_code) {
  state_.end_run(exit_code, at_.wall);
  outbox_.change.notify = unsaved_ = true;
  const std::optional<Duration> delay =
      restart_delay(settings_.restart, {exit_code, state_.stopped, state_.restarts,
                                        state_.finished_at - state_.started_at, last_delay_});
  if (delay) schedule_restart(*delay);
  const bool starts_again = delay || state_.pending_restart || waiters_.any(&Stopper::restarts);
  doomed_ = settings_.auto_remove && !starts_again;
  outbox_.change.events.push_back(Event::kDie);
  if (waiters_.any(&Stopper::announces)) outbox_.change.events.push_back(Event::kStop);
}

// Removes or saves a container that does not run. The replies come last, so that a client finds
// the container saved or removed.
void Core::conclude(bool exited, const Then& then) {
  const Then answer = [=, this](const StepDone& removal) {
    doomed_ = doomed_ && is_transient(removal.status);
    save([=, this](const StepDone&) {
      if (state_.pending_restart && !state_.is_active()) {
        restart_at_ = waiters_.any(&Stopper::restarts) ? at_.now + kClientStartTime : at_.now;
      }
      for (Reply& each : waiters_.take_replies(state_, {exited, gone_, doomed_, removal.status})) {
        emit(std::move(each));
      }
      then({});
    });
  };
  const bool removes = doomed_ || waiters_.any(&Stopper::removes);
  leases_.hold_for_restart((restart_event_due_ || state_.pending_restart) && !removes, at_.now);
  tend_leases([=, this](const StepDone&) {
    if (!removes) return answer({});
    if (!created_) return erase(answer);
    // A process that may still run keeps its files.
    delete_task(true,
                [=, this](const StepDone& done) { done.status ? erase(answer) : answer(done); });
  });
}

void Core::delete_task(bool kill, const Then& then) {
  run_if(kill, {.kind = Kind::kSignal, .signal = kSigKill, .all = true},
         [=, this](const StepDone& sent) {
           run({Kind::kDeleteTask}, [=, this](const StepDone& deleted) {
             task_remains_ =
                 !deleted.status && (is_transient(deleted.status) || is_transient(sent.status));
             run({Kind::kDetach}, [=](const StepDone&) { then(deleted); });
           });
         });
}

void Core::erase(const Then& then) {
  const std::optional<bool> volumes = settings_.auto_remove ? true : waiters_.volumes();
  run({.kind = Kind::kRemoveSnapshot, .volumes = volumes}, [=, this](const StepDone& removed) {
    if (!removed.status) return then(removed);
    run({Kind::kDeleteRecord}, [=, this](const StepDone& deleted) {
      if (!deleted.status) return then(deleted);
      gone_ = true;
      tend_leases([=, this](const StepDone&) { run({Kind::kForget}, then); });
    });
  });
}

void Core::inspect(ClientId adopter, const Then& then) {
  run({Kind::kInspectTask}, [=, this](const StepDone& found) {
    if (!found.status) return then(found);
    if (found.task.status == Task::Status::kUnknown) return then({shim_does_not_answer(settings_)});
    outbox_.change.notify = true;
    if (!watching_) return resume(found.task, adopter, then);
    // Only the result of a pause or an unpause was in doubt.
    state_.settled = true;
    if (found.task.is_live()) set_paused(found.task.status == Task::Status::kPaused);
    then({});
  });
}

void Core::resume(const Task& task, ClientId adopter, const Then& then) {
  using Action = Adoption::Action;
  const Adoption plan = plan_adoption(settings_, state_, task, booted_at_);
  state_ = plan.state;
  if (state_.is_running() && plan.action != Action::kFinishRun) {
    watching_ = true;
    emit(Watch{state_.run, true});
    health_.begin(state_, at_);
  }
  reply(adopter, ok_status());
  if (plan.action == Action::kFinishRun) return finish_run(plan.exit_code, then);
  lacks_endpoints_ = plan.action == Action::kWatchUnsaved;
  task_remains_ = plan.action == Action::kDeleteTask || plan.action == Action::kRestart;
  doomed_ = plan.action == Action::kRemove;
  if (plan.action == Action::kRestart) {
    last_delay_ = kFirstRestartDelay;
    restart_at_ = at_.now + last_delay_;
  }
  // The shell has kept the volumes of the containers that were active or not settled.
  const bool holds = !watching_ && (state_.is_active() || adopter == kNoClient);
  run_if(holds, {Kind::kRelease}, [=, this](const StepDone&) { repair(then); });
}

// Makes one attempt at the work that is left over. tick() schedules the next one.
void Core::repair(const Then& then) {
  if (doomed_) return conclude(false, then);
  const Then save_rest = [=, this](const StepDone&) {
    tend_leases([=, this](const StepDone&) { save([=](const StepDone&) { then({}); }); });
  };
  if (task_remains_) return delete_task(true, save_rest);
  if (!lacks_endpoints_) return save_rest({});
  run({Kind::kFindEndpoints}, [=, this](const StepDone& found) {
    lacks_endpoints_ = is_transient(found.status);
    if (!lacks_endpoints_) unsaved_ = true;
    save_rest(found);
  });
}

void Core::tend_leases(const Then& then) {
  const std::optional<Kind> step = leases_.due(state_, at_.now);
  if (!step || !state_.settled || lacks_endpoints_) return then({});
  run({*step}, [=, this](const StepDone& done) {
    leases_.finish(*step, done.status);
    then({});
  });
}

void Core::save(const Then& then) {
  run_if(unsaved_ && created_ && !gone_, {Kind::kSave}, [=, this](const StepDone& saved) {
    unsaved_ = is_transient(saved.status);
    then(saved);
  });
}

}  // namespace shoal::worker::lifecycle
