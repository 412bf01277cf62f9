#include "worker/tasks/pause_watch.h"

#include <mutex>
#include <utility>

#include "base/runtime/log.h"
#include "base/types/error_reason.h"
#include "worker/tasks/pause_detector.h"

namespace shoal::worker {

struct PauseWatch::Shared {
  explicit Shared(Clock& clock) : detector(clock.now(), clock.wall()) {}

  // Returns the state that a tick would give. Only the strand's ticks are kept, because the
  // session depends on that thread.
  PauseDetector peek(Clock& clock) {
    const std::lock_guard lock(mutex);
    PauseDetector copy = detector;
    copy.tick(clock.now(), clock.wall());
    return copy;
  }

  std::mutex mutex;  // The strand writes `detector` under it, and reads it without.
  PauseDetector detector;
};

Error start_postponed() {
  return conflict("waiting for the managers to confirm that the task is still wanted here")
      .because(ErrorReason::kStartPostponed);
}

PauseWatch::PauseWatch(Strand& strand, Clock& clock, std::function<void()> reconnect)
    : clock_(clock),
      reconnect_(std::move(reconnect)),
      shared_(std::make_shared<Shared>(clock)),
      timer_(strand.make_timer()) {
  tick();
}

void PauseWatch::tick() {
  const std::lock_guard lock(shared_->mutex);
  shared_->detector.tick(clock_.now(), clock_.wall());
  timer_->wake_at(shared_->detector.next_deadline(), [this] { tick(); });
}

void PauseWatch::assigned(Instant opened, Duration heartbeat_period) {
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->detector.tick(clock_.now(), clock_.wall());
    shared_->detector.assigned(opened, heartbeat_period);
  }
  tick();  // The deadline depends on the period.
}

Result<PauseWatch::Check> PauseWatch::begin_start() {
  tick();
  const uint64_t pauses = shared_->detector.pauses();
  if (!shared_->detector.in_doubt()) {
    return Check([shared = shared_, &clock = clock_, pauses] {
      return shared->peek(clock).pauses() == pauses ? ok_status() : Status(start_postponed());
    });
  }
  if (std::exchange(reconnected_after_, pauses) != pauses) {
    log::info("tasks", "requesting the assignments again after a pause of the daemon");
    reconnect_();
  }
  return start_postponed();
}

}  // namespace shoal::worker
