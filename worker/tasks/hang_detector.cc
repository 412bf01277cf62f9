#include "worker/tasks/hang_detector.h"

#include <algorithm>
#include <utility>

namespace shoal::worker {

HangDetector::HangDetector(Settings settings, Instant now)
    : settings_(settings), probe_ended_(now - kProbeDelay) {}

void HangDetector::set_busy(bool busy, Instant now) {
  busy_since_ = busy ? std::min(busy_since_, now) : Instant::max();
}

void HangDetector::task_failed() { task_failed_ = true; }

void HangDetector::answered(ProbeAnswer answer, Instant now) {
  probing_ = false;
  probe_ended_ = now;
  if (answer == ProbeAnswer::kFailed) return;
  unanswered_ = false;
  echoes_ = 0;
  const bool absent = answer == ProbeAnswer::kAbsent;
  missing_ = (std::exchange(task_failed_, false) || has_tasks_ || missing_) && absent;
  // Only a prompt answer ends a hang, so that a part that crawls does not flap.
  if (absent || now - probe_started_ < kEchoInterval * settings_.max_echoes / 2) hung_ = false;
}

void HangDetector::echoed(Instant now) {
  echoing_ = false;
  const bool on_time = now - echo_at_ < kEchoInterval;
  echo_at_ = now + kEchoInterval;
  if (unanswered_ && on_time && ++echoes_ >= settings_.max_echoes) hung_ = true;
}

HangDetector::Action HangDetector::tick(Instant now) {
  if (now < next_deadline()) return Action::kNone;
  if (now < next_probe()) {
    echoing_ = true;
    return Action::kEcho;
  }
  probing_ = true;
  probe_started_ = now;
  if (!std::exchange(unanswered_, true)) echo_at_ = now + kEchoInterval;
  return Action::kProbe;
}

Instant HangDetector::next_probe() const {
  if (probing_) return Instant::max();
  if (unanswered_ || hung_ || missing_ || task_failed_) return probe_ended_ + kProbeDelay;
  const Instant idle = probe_ended_ + settings_.idle_interval;
  if (busy_since_ == Instant::max()) return idle;
  return std::min(idle, std::max(busy_since_ + kProbeDelay, probe_ended_ + kBusyInterval));
}

Instant HangDetector::next_deadline() const {
  const bool needs_echo = unanswered_ && !hung_ && !echoing_;
  return std::min(next_probe(), needs_echo ? echo_at_ : Instant::max());
}

}  // namespace shoal::worker
