// PauseWatch runs a PauseDetector, and keeps tasks from starting on assignments that are in doubt.
//
// Thread rule: the strand owns it. A Check may be called on any thread, for as long as `clock`
// lives.
#pragma once

#include <functional>
#include <memory>

#include "base/runtime/strand.h"
#include "base/types/result.h"

namespace shoal::worker {

// Returns the error of a start that TaskCore is to repeat if the task is still wanted.
Error start_postponed();

class PauseWatch {
 public:
  using Check = std::function<Status()>;

  // `reconnect` opens a new session. It is called at most once for each pause, and only if a task
  // is to start, because a session costs an overloaded node much.
  PauseWatch(Strand& strand, Clock& clock, std::function<void()> reconnect);
  ~PauseWatch() { timer_->cancel(); }
  PauseWatch(const PauseWatch&) = delete;
  PauseWatch& operator=(const PauseWatch&) = delete;

  // See PauseDetector.
  void assigned(Instant opened, Duration heartbeat_period);
  // Fails while the assignments are in doubt. The returned check fails after any later pause.
  Result<Check> begin_start();

 private:
  struct Shared;

  void tick();

  Clock& clock_;
  const std::function<void()> reconnect_;
  const std::shared_ptr<Shared> shared_;
  uint64_t reconnected_after_ = 0;  // the number of a pause
  std::unique_ptr<Timer> timer_;
};

}  // namespace shoal::worker
