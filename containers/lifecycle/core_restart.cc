// Core starts a container without a client for its restart policy, to finish a `restart`, and to
// follow a container whose namespaces it shares.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/types/error_reason.h"
#include "containers/lifecycle/core.h"
#include "containers/lifecycle/rules.h"

namespace shoal::worker::lifecycle {

void Core::schedule_restart(Duration delay) {
  state_.phase = Phase::kRestarting;
  ++state_.restarts;
  last_delay_ = delay;
  restart_at_ = at_.now + delay;
}

void Core::fail_start(ClientId client, const StepDone& failure) {
  run({Step::Kind::kAbortStart}, [=, this](const StepDone&) {
    state_.error = failure.status.error().message;
    restart_event_due_ = false;
    // Docker gives up here. Shoal does not, because a manager, a port or a directory may come back.
    const bool restarts = state_.phase == Phase::kRestarting;
    const bool refused = failure.status.error().reason == ErrorReason::kSecondWriter;
    const bool awaits_owner = failure.status.error().reason == ErrorReason::kContainerNotRunning;
    const bool goes_on =
        restarts && !refused && (awaits_owner || starts_with_host(settings_.restart, false));
    if (restarts && refused) state_.finished_at = at_.wall;  // See halt().
    if (!goes_on) {
      state_.exit_code = exit_code_of_failure(failure.status.error());
      if (state_.phase != Phase::kCreated) state_.phase = Phase::kExited;
      restart_at_ = Instant::max();
      doomed_ = settings_.auto_remove;
      set_pending_restart(std::nullopt);
    } else if (restart_at_ == Instant::max()) {
      schedule_restart(std::clamp(last_delay_ * 2, kFirstRestartDelay, kLongestRestartDelay));
      if (awaits_owner) --state_.restarts;  // The wait uses up no retry of the policy.
    }
    outbox_.change.notify = unsaved_ = true;
    conclude(!goes_on, [=, this](const StepDone&) { reply(client, failure.status); });
  });
}

void Core::restart_now() {
  // The record has the restart, so the container starts after the boot.
  restart_at_ = at_.host_stopping ? at_.now + kShutdownPoll : Instant::max();
  if (at_.host_stopping) return;
  if (state_.pending_restart) restart_event_due_ = true;
  if (state_.phase == Phase::kExited) {
    state_.phase = Phase::kRestarting;
    state_.stopped = false;
    state_.restarts = 0;
    last_delay_ = {};
  }
  launch(kNoClient);
}

// No process can be moved to another namespace from outside, so the container is restarted. One
// that a client has paused or is stopping is left alone.
void Core::follow_owners(const OwnersRun& owners) {
  if (state_.phase == Phase::kRestarting && !state_.error.empty()) {
    restart_at_ = std::min(restart_at_, at_.now);
  }
  if (!watching_ || owners.outdated_run != state_.run) return;
  if (state_.paused || state_.stopped || settings_.is_task || at_.host_stopping) return;
  set_pending_restart(
      PendingRestart{settings_.stop_signal.value_or(kSigTerm), settings_.stop_timeout});
  state_.stopped = true;
  if (state_.settled) stop_for_restart();
}

void Core::set_pending_restart(std::optional<PendingRestart> restart) {
  if (std::exchange(state_.pending_restart, restart) == restart) return;
  unsaved_ = true;
  if (!state_.is_active()) restart_at_ = Instant::max();
}

// If the signal cannot be sent, must_stop_for_restart() stays true, and this is tried again.
void Core::stop_for_restart() {
  const PendingRestart restart = state_.pending_restart.value_or(PendingRestart());
  const Then wait = [this, restart](const StepDone& sent) {
    if (sent.status) await_exit({.announces = true, .escalates = true}, restart.timeout);
  };
  save([this, restart, wait](const StepDone&) {
    restart.signal == 0 ? wait({}) : send_signal(restart.signal, false, wait);
  });
}

void Core::await_exit(Stopper stopper, Duration timeout) {
  stopper.deadline = at_.now + timeout;
  waiters_.add(stopper);
  if (!state_.pending_restart) return;
  // The next daemon must not repeat the signal, because many programs abort on a second one.
  set_pending_restart(PendingRestart{0, state_.pending_restart->timeout});
  save(finished);
}

}  // namespace shoal::worker::lifecycle
