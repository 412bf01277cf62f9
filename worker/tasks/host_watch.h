// HostWatch runs a HangDetector for containerd and one for the disk, and publishes their warnings.
// The leader turns these into the node's status, and the scheduler then prefers other nodes.
//
// Thread rule: the strand owns it.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "base/types/lifetime.h"
#include "model/objects.h"
#include "worker/tasks/hang_policy.h"
#include "worker/tasks/host_probes.h"

namespace shoal::worker {

class HostWatch {
 public:
  // A hang must be in the store before the first call of containerd times out, after 20 s.
  static constexpr HangDetector::Settings kRuntime{std::chrono::seconds(30), 10};
  // A probe costs a write, and a sound disk under load may need many seconds for an fsync.
  static constexpr HangDetector::Settings kDisk{std::chrono::seconds(60), 20};

  // `on_hang` is called on the strand after each change, and never from within these methods.
  HostWatch(std::unique_ptr<HostProbes> probes, Strand& strand, Clock& clock,
            std::function<void(const Hang&)> on_hang);
  ~HostWatch() { timer_->cancel(); }
  HostWatch(const HostWatch&) = delete;
  HostWatch& operator=(const HostWatch&) = delete;

  // See HangDetector.
  void set_busy(bool busy);
  void task_failed();
  void set_has_tasks(bool has_tasks) { runtime_.set_has_tasks(has_tasks); }
  void runtime_progressed() { runtime_.progressed(); }
  // Takes this node's status in the store, and returns the resulting state.
  const Hang& set_status(const manager::NodeStatus& status);

 private:
  void tick();
  void run(HangDetector& detector, void (HostProbes::*probe)(HostProbes::Done));
  void schedule();
  void publish();

  Strand& strand_;
  Clock& clock_;
  const std::function<void(const Hang&)> on_hang_;
  HangDetector runtime_;
  HangDetector disk_;
  Hang hang_;
  health::Source health_;
  std::unique_ptr<Timer> timer_;
  Instant wake_at_ = Instant::max();
  Lifetime lifetime_;
  std::unique_ptr<HostProbes> probes_;
};

}  // namespace shoal::worker
