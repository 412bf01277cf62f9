#include "worker/assembly/shutdown_watch.h"

#include <chrono>

#include "model/node_conditions.h"
#include "worker/tasks/task_runner.h"

namespace shoal::worker {
namespace {

constexpr Duration kShutdownCheckInterval = std::chrono::seconds(1);
constexpr Duration kDrainCheckInterval = std::chrono::milliseconds(100);

}  // namespace

ShutdownWatch::ShutdownWatch(ShutdownRecord shutdown, TaskRunner& tasks, Strand& strand,
                             Clock& clock)
    : shutdown_(std::move(shutdown)), tasks_(tasks), clock_(clock), timer_(strand.make_timer()) {
  check();
}

void ShutdownWatch::check() {
  const bool under_way = shutdown_.is_under_way();
  tasks_.set_host_stopping(under_way);
  if (under_way) {
    health_.raise(
        {Code::kHostShuttingDown,
         "this host is shutting down, so its containers are stopped and none can start",
         "if the host is not meant to shut down, run `shoald --resume-containers` on it"});
  } else {
    health_.clear();
  }
  const bool draining = under_way && !shutdown_.is_drained();
  // After a failed write, the shutdown goes on when its wait times out.
  if (draining && tasks_.is_drained()) (void)shutdown_.set_drained();
  timer_->wake_at(clock_.now() + (draining ? kDrainCheckInterval : kShutdownCheckInterval),
                  [this] { check(); });
}

}  // namespace shoal::worker
