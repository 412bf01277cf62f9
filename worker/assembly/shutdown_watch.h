// ShutdownWatch is the daemon's part in a shutdown of the host
// (containers/host/host_shutdown.h). It raises the warning from which the leader takes
// the node's tasks out of load balancing, and records when the leader has confirmed that.
//
// Thread rule: the strand owns it. The task runner outlives it.
#pragma once

#include <functional>
#include <memory>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/result.h"

namespace shoal::worker {

class TaskRunner;

// See HostShutdown.
struct ShutdownRecord {
  std::function<bool()> is_under_way;
  std::function<bool()> is_drained;
  std::function<Status()> set_drained;
};

class ShutdownWatch {
 public:
  ShutdownWatch(ShutdownRecord shutdown, TaskRunner& tasks, Strand& strand, Clock& clock);
  ~ShutdownWatch() { timer_->cancel(); }
  ShutdownWatch(const ShutdownWatch&) = delete;
  ShutdownWatch& operator=(const ShutdownWatch&) = delete;

 private:
  void check();

  const ShutdownRecord shutdown_;
  TaskRunner& tasks_;
  Clock& clock_;
  std::unique_ptr<Timer> timer_;
  health::Source health_;
};

}  // namespace shoal::worker
