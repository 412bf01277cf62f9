#include "containers/lifecycle/health.h"

#include <algorithm>
#include <utility>

namespace shoal::worker::lifecycle {

void HealthMonitor::begin(const State& state, Moment at) {
  end();
  schedule(state, at);
}

void HealthMonitor::pause_changed(const State& state, Moment at) {
  interrupted_ = true;
  schedule(state, at);
}

void HealthMonitor::end() {
  due_ = Instant::max();
  in_progress_ = false;
  has_result_ = false;
}

Probe HealthMonitor::launch() {
  due_ = Instant::max();
  in_progress_ = true;
  interrupted_ = false;
  return {++launched_};
}

void HealthMonitor::schedule(const State& state, Moment at) {
  due_ = Instant::max();
  if (!settings_ || state.paused || in_progress_) return;
  Duration delay = settings_->interval;
  // Results are not saved, so an adopted container may be "starting" long after its start period.
  const bool early = at.wall - state.started_at < settings_->start_period || !has_result_;
  if (state.health == Health::kStarting && settings_->start_period > Duration::zero() && early) {
    delay = settings_->start_interval > Duration::zero() ? settings_->start_interval
                                                         : std::min(delay, kDefaultStartInterval);
  }
  due_ = at.now + delay;
}

void HealthMonitor::finish(const Probed& probed, State& state, Publish& change, Moment at) {
  if (!settings_ || !in_progress_ || probed.probe != launched_) return;
  in_progress_ = false;
  if (!probed.result || interrupted_) return schedule(state, at);
  const Health before = state.health;
  const bool excused = before == Health::kStarting && settings_->start_period > Duration::zero() &&
                       probed.result->started_at - state.started_at < settings_->start_period;
  if (probed.result->exit_code == 0) {
    state.failing_streak = 0;
    state.health = Health::kHealthy;
  } else if (!excused && ++state.failing_streak >= settings_->retries) {
    state.health = Health::kUnhealthy;
  }
  change.probe = probed.result;
  if (state.health != before) change.events.push_back(Event::kHealthStatus);
  // A client that waits for a task to become healthy learns why it does not.
  const bool first = !std::exchange(has_result_, true);
  change.notify = state.health != before || (before == Health::kStarting && (first || !excused));
  schedule(state, at);
}

}  // namespace shoal::worker::lifecycle
