// ShutdownWatch is the daemon's part in a shutdown of the host
// (worker/runtime/containerd/host_shutdown.h). It raises the warning from which the leader takes
// the node's tasks out of load balancing, and records when the leader has confirmed that.
//
// Thread rule: the strand owns it. The task runner outlives it.
#pragma once

#include <memory>
#include <string>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "worker/runtime/containerd/host_shutdown.h"
#include "worker/tasks/task_runner.h"

namespace shoal::node {

class ShutdownWatch {
 public:
  ShutdownWatch(const std::string& run_dir, worker::TaskRunner& tasks, Strand& strand,
                Clock& clock);
  ~ShutdownWatch() { timer_->cancel(); }
  ShutdownWatch(const ShutdownWatch&) = delete;
  ShutdownWatch& operator=(const ShutdownWatch&) = delete;

 private:
  void check();

  const worker::HostShutdown shutdown_;
  worker::TaskRunner& tasks_;
  Clock& clock_;
  std::unique_ptr<Timer> timer_;
  health::Source health_;
};

}  // namespace shoal::node
