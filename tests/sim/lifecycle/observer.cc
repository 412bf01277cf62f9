#include "tests/sim/lifecycle/observer.h"

#include <algorithm>
#include <utility>

namespace shoal::worker::lifecycle {
namespace {

void require(bool holds, const char* violation) {
  if (!holds) throw Violation(violation);
}

}  // namespace

bool Observer::is_stop(const Request::Command& command) const {
  const auto* kill = std::get_if<Kill>(&command);
  if (kill == nullptr) return is_one_of<Stop>(command);
  return kill->signal == kSigKill ||
         (!settings_.is_task && kill->signal == settings_.stop_signal.value_or(kSigTerm));
}

void Observer::requested(const Request& request, Moment at) {
  pending_.emplace(request.client, Pending{request.command, at.now});
  if (is_stop(request.command) || is_one_of<Remove, FinishRemoval>(request.command)) {
    stop_requested_ = true;
  }
  const auto* stop = std::get_if<Stop>(&request.command);
  if (stop == nullptr || !stop->restarting) return;
  restart_requested_ = true;
  last_restart_ = request.client;
}

void Observer::owner_restarted(ClientId last_client) {
  stop_requested_ = restart_requested_ = stops_itself_ = true;
  last_restart_ = last_client;
}

void Observer::hung_up(ClientId client) {
  if (const auto found = pending_.find(client); found != pending_.end()) {
    found->second.hung_up = true;
  }
}

void Observer::step_begins(const Step& step, Moment at) {
  using enum Step::Kind;
  require(!gone_, "a step follows the removal");
  if (step.kind == kPrepare) {
    require(!state_.is_running(), "a running container is started again");
    if (step.client == kNoClient) {
      return state_.pending_restart ? check_pending_restart(at) : check_restart(at);
    }
    require(!std::exchange(pending_.at(step.client).launched, true), "a request starts it twice");
    begin_account();
  }
  require(step.kind != kReleaseLeases || !state_.is_active(),
          "an active container loses its leases");
  if (step.kind == kSignal && state_.is_running()) check_signal(step, at);
  if (step.kind == kRemoveSnapshot) {
    require(!host_.task.is_live(), "the files of a live process are removed");
    const auto removes = [](const auto& each) {
      return is_one_of<Remove, FinishRemoval, Create>(each.second.command);
    };
    require(settings_.auto_remove || !host_.has_snapshot || !host_.record || removal_refused_ ||
                std::ranges::any_of(pending_, removes),
            "it is removed although no client asked");
  }
}

void Observer::begin_account() {
  stop_promised_ = has_run_ = false;
  restarts_ = 0;
  delay_ = {};
}

void Observer::check_pending_restart(Moment at) {
  require(restart_requested_ && !settings_.is_task, "it restarts although nobody asked");
  require(last_restart_ >= last_stop_,
          "a restart starts a container that a client has stopped since");
  require(!at.host_stopping, "it restarts while the host shuts down");
  restart_due_.reset();
  begin_account();
}

void Observer::check_restart(Moment at) {
  require(!stop_promised_, "the restart policy starts a container that a client has stopped");
  require(!at.host_stopping, "it restarts while the host shuts down");
  require(policy_changed_ || settings_.restart.condition != RestartCondition::kNo,
          "it restarts without a restart policy");
  if (const std::optional<Instant> due = std::exchange(restart_due_, {}); due && exact_) {
    require(at.now >= *due, "it restarts before its delay is over");
    require(at.now <= std::max(*due, busy_until_), "it restarts late");
  }
}

void Observer::check_signal(const Step& step, Moment at) const {
  const auto asks = [&](const auto& each) {
    const Pending& request = each.second;
    if (const auto* kill = std::get_if<Kill>(&request.command)) return kill->signal == step.signal;
    if (const auto* remove = std::get_if<Remove>(&request.command)) return remove->force;
    const auto* stop = std::get_if<Stop>(&request.command);
    if (stop == nullptr) return false;
    const Instant timeout = request.since + stop->timeout.value_or(settings_.stop_timeout);
    return step.signal == stop->signal || (step.signal == kSigKill && at.now >= timeout);
  };
  require(stops_itself_ || std::ranges::any_of(pending_, asks),
          "it gets a signal that no client asked for");
}

void Observer::step_ends(const Step& step, const StepDone& done, Moment at) {
  using enum Step::Kind;
  busy_until_ = std::max(busy_until_, at.now);
  if (step.kind == kSave) save_failed_ = !done.status;
  if (step.kind == kForget) gone_ = true;
  if (step.kind == kAbortStart) exact_ = false;
  if (step.kind == kCreate && !done.status) removal_refused_ = true;
  if (step.kind == kRemoveSnapshot && !done.status &&
      done.status.error().code == ErrorClass::kInternal) {
    removal_refused_ = true;
  }
  if (step.kind == kStartTask && done.status && step.client != kNoClient) {
    has_run_ = true;
    exact_ = true;
  }
}

void Observer::published(const Publish& change, Moment at) {
  const State before = std::exchange(state_, change.state);
  require(!state_.paused || state_.is_running(), "it is paused and does not run");
  require((state_.pid != 0) == state_.is_running(), "its pid contradicts its state");
  for (const Event event : change.events) {
    if (event == Event::kStart) require(!before.is_running(), "two starts without an exit");
    if (event == Event::kKill) require(state_.is_running(), "the event kill without a process");
    if (event == Event::kDie) note_exit(at);
    if (event == Event::kHealthStatus && state_.health == Health::kUnhealthy) {
      require(settings_.health && state_.failing_streak >= settings_.health->retries,
              "it is unhealthy before its retries are used");
    }
  }
  const bool died = std::ranges::count(change.events, Event::kDie) == 1;
  require(died || !before.is_running() || state_.is_running(), "a run ends without the event die");
  require(!change.probe || (state_.is_running() && !state_.paused),
          "a health check counts although the container cannot answer");
}

// Docker's restart manager, written once more.
void Observer::note_exit(Moment at) {
  require(!host_.task.is_live(), "it is reported as exited while its process runs");
  stops_itself_ = false;
  const RestartPolicy& policy = settings_.restart;
  const bool lasted = state_.finished_at - state_.started_at >= std::chrono::seconds(10);
  delay_ = lasted || delay_ == Duration::zero()
               ? std::chrono::milliseconds(100)
               : std::min<Duration>(delay_ * 2, std::chrono::minutes(1));
  const bool wanted =
      policy.condition == RestartCondition::kOnFailure
          ? state_.exit_code != 0 && (policy.most_retries == 0 || restarts_ < policy.most_retries)
          : policy.condition != RestartCondition::kNo;
  const bool restarts = state_.phase == Phase::kRestarting;
  if (restarts) {
    ++restarts_;
    restart_due_ = at.now + delay_;
  }
  if (!exact_) return;
  require(wanted || !restarts, "it restarts against its policy");
  require(!wanted || restarts || stop_requested_, "its policy does not restart it");
  require(state_.restarts == restarts_, "its count of restarts is wrong");
}

void Observer::probe_begins() {
  require(state_.is_running() && !state_.paused, "a health check runs in a stopped container");
  require(probed_run_ != state_.run, "two health checks run at once");
  probed_run_ = state_.run;
}

void Observer::probe_ends(uint64_t run) {
  if (probed_run_ == run) probed_run_.reset();
}

void Observer::replied(const Reply& reply) {
  const auto found = pending_.find(reply.client);
  require(found != pending_.end(), "a client gets a second reply");
  const Request::Command command = found->second.command;
  pending_.erase(found);
  if (!reply.status) return;
  if (is_stop(command)) stop_promised_ = true;
  const auto* stop = std::get_if<Stop>(&command);
  if (stop != nullptr && !stop->restarting) last_stop_ = std::max(last_stop_, reply.client);
  const auto* kill = std::get_if<Kill>(&command);
  if (is_one_of<Stop>(command) || (kill != nullptr && kill->signal == kSigKill)) {
    require(!state_.is_active(), "a stop returns while the container is active");
    require(!host_.task.is_live(), "a stop returns while a process runs");
    check_released();
    require(gone_ || save_failed_ || !host_.record || !host_.record->is_active(),
            "a stop returns before the exit is saved");
  }
  if (is_one_of<Start>(command)) require(state_.is_running(), "a start returns without a run");
  if (is_one_of<Pause>(command)) require(state_.paused, "a pause returns without effect");
  if (is_one_of<Remove>(command)) require(gone_, "a removal returns before it is complete");
  if (const auto* wait = std::get_if<Wait>(&command)) {
    require(!state_.is_running(), "a wait returns while the container runs");
    require(wait->until != Wait::Until::kRemoved || gone_, "a wait returns before the removal");
    require(reply.exit_code == state_.exit_code, "a wait returns another exit code");
  }
}

void Observer::host_resumed(Moment at) {
  busy_until_ = std::max(busy_until_, at.now + std::chrono::seconds(1));
}

void Observer::policy_changed() {
  policy_changed_ = true;
  exact_ = false;
}

void Observer::daemon_died(bool rebooted) {
  ++crashes_;
  pending_.clear();
  probed_run_.reset();
  restart_due_.reset();
  exact_ = has_run_ = false;
  state_ = {};
  // `always` starts a stopped container with its host. So does `unless-stopped`, if the stop came
  // when the container had exited already.
  // A new policy makes up for a reboot that the old one had ignored, as it does in Docker.
  if (policy_changed_ && host_.record && host_.record->finished_at < host_.booted_at) {
    rebooted = true;
  }
  const bool was_stopped = host_.record && host_.record->stopped;
  stops_itself_ = host_.record && host_.record->pending_restart;
  if (save_failed_) last_stop_ = kNoClient;
  if (save_failed_ || stops_itself_ ||
      (rebooted && (settings_.restart.condition == RestartCondition::kAlways || !was_stopped))) {
    stop_promised_ = false;
  }
}

void Observer::check_released() const {
  require(!host_.has_endpoints(), "an endpoint is leaked");
  require(!host_.holds_volume, "a volume is still held");
}

void Observer::check_at_rest() const {
  for (const auto& [client, request] : pending_) {
    const auto* wait = std::get_if<Wait>(&request.command);
    require(wait != nullptr, "a client has no reply");
    const bool for_state =
        wait->until == Wait::Until::kInactive || wait->until == Wait::Until::kNotRunning;
    require(request.hung_up || !for_state || state_.is_active(), "a wait outlasts the container");
  }
  if (gone_) return check_removed();
  require(state_.settled, "its state is still unknown");
  require(state_.is_running() == host_.task.is_live(), "its state contradicts its process");
  require(state_.paused == (host_.task.status == Task::Status::kPaused), "its pause is wrong");
  if (!host_.record || !host_.has_snapshot) return;  // A client's removal has failed halfway.
  require(state_.phase != Phase::kRestarting, "a restart never happens");
  require(!state_.pending_restart, "a restart is never finished");
  require(host_.record->phase == state_.phase && host_.record->pid == state_.pid,
          "its record is out of date");
  if (state_.is_running()) {
    require(host_.holds_volume, "it runs without its volume");
    require(crashes_ > 1 || !host_.record_lacks_first_endpoint(), "its record lacks its endpoint");
    return;
  }
  require(host_.task.status == Task::Status::kAbsent, "a task is leaked");
  check_released();
  require(!host_.holds_leases, "a lease is leaked");
  require(!settings_.auto_remove || state_.phase == Phase::kCreated || restart_requested_ ||
              removal_refused_,
          "auto_remove leaves an exited container");
  require(!has_run_ || stop_requested_ || policy_changed_ ||
              settings_.restart.condition != RestartCondition::kAlways,
          "the policy always leaves it exited");
}

void Observer::check_removed() const {
  require(gone_, "it cannot be removed");
  require(!host_.record && !host_.has_snapshot, "its record or its snapshot is leaked");
  require(host_.task.status == Task::Status::kAbsent, "a task is leaked");
  check_released();
  for (const auto& [client, request] : pending_) {
    require(request.hung_up && is_one_of<Wait>(request.command), "a client has no reply");
  }
}

}  // namespace shoal::worker::lifecycle
