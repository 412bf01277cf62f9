#include "manager/orchestrator/agenda.h"

namespace shoal::manager {

void Agenda::wake(const ServiceId& service) {
  if (const auto held = held_.find(service); held != held_.end()) {
    held->second = true;
  } else {
    ready_.insert(service);
  }
}

void Agenda::wake_at(const ServiceId& service, WallTime time) {
  const auto [known, fresh] = times_.try_emplace(service, time);
  if (!fresh) {
    if (known->second <= time) return;
    timers_.erase({known->second, service});
    known->second = time;
  }
  timers_.emplace(time, service);
}

void Agenda::wake_due(WallTime now) {
  while (!timers_.empty() && timers_.begin()->first <= now) {
    wake(timers_.begin()->second);
    times_.erase(timers_.begin()->second);
    timers_.erase(timers_.begin());
  }
}

std::optional<WallTime> Agenda::next_deadline() const {
  if (timers_.empty()) return std::nullopt;
  return timers_.begin()->first;
}

ServiceId Agenda::take() {
  const auto next = ready_.upper_bound(last_taken_);
  last_taken_ = ready_.extract(next == ready_.end() ? ready_.begin() : next).value();
  if (const auto timer = times_.extract(last_taken_)) timers_.erase({timer.mapped(), last_taken_});
  return last_taken_;
}

void Agenda::hold(const ServiceId& service) { held_[service] = ready_.erase(service) != 0; }

void Agenda::release(const ServiceId& service) {
  const auto held = held_.extract(service);
  if (!held.empty() && held.mapped()) ready_.insert(service);
}

}  // namespace shoal::manager
