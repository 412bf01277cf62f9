#include "worker/tasks/host_watch.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "model/node_conditions.h"

namespace shoal::worker {

HostWatch::HostWatch(std::unique_ptr<HostProbes> probes, Strand& strand, Clock& clock,
                     std::function<void(const Hang&)> on_hang)
    : strand_(strand),
      clock_(clock),
      on_hang_(std::move(on_hang)),
      runtime_(kRuntime, clock.now()),
      disk_(kDisk, clock.now()),
      timer_(strand.make_timer()),
      probes_(std::move(probes)) {
  schedule();
}

void HostWatch::set_busy(bool busy) {
  runtime_.set_busy(busy, clock_.now());
  disk_.set_busy(busy, clock_.now());
  schedule();
}

void HostWatch::task_failed() {
  runtime_.task_failed();
  schedule();
}

const Hang& HostWatch::set_status(const manager::NodeStatus& status) {
  hang_.stored = manager::is_hung(status);
  return hang_;
}

void HostWatch::tick() {
  run(runtime_, &HostProbes::probe_runtime);
  run(disk_, &HostProbes::probe_disk);
  schedule();
}

void HostWatch::run(HangDetector& detector, void (HostProbes::*probe)(HostProbes::Done)) {
  const auto update = [this, alive = lifetime_.watch(), &strand = strand_](auto change) {
    strand.post([this, alive, change] {
      if (alive.ended()) return;
      change(clock_.now());
      publish();
      schedule();
    });
  };
  using enum HangDetector::Action;
  for (auto next = detector.tick(clock_.now()); next != kNone; next = detector.tick(clock_.now())) {
    if (next == kEcho) {
      probes_->echo(
          [update, &detector] { update([&detector](Instant now) { detector.echoed(now); }); });
      continue;
    }
    ((*probes_).*probe)([update, &detector](ProbeAnswer answer) {
      update([&detector, answer](Instant now) { detector.answered(answer, now); });
    });
  }
}

void HostWatch::schedule() {
  const Instant next = std::min(runtime_.next_deadline(), disk_.next_deadline());
  if (std::exchange(wake_at_, next) == next) return;
  if (next == Instant::max()) return timer_->cancel();
  timer_->wake_at(next, [this] {
    wake_at_ = Instant::max();
    tick();
  });
}

void HostWatch::publish() {
  std::vector<HealthWarning> warnings;
  Hang hang{.stored = hang_.stored, .runtime = runtime_.is_hung()};
  if (runtime_.is_hung()) {
    hang.cause = "containerd does not answer on " + probes_->socket();
    warnings.push_back({Code::kContainerdHung, hang.cause + ", so tasks cannot start here",
                        "read `journalctl -u containerd`, then run `systemctl restart containerd`; "
                        "containers keep running"});
  } else if (runtime_.is_missing()) {
    warnings.push_back({Code::kContainerdUnreachable,
                        "containerd does not listen on " + probes_->socket() +
                            ", so tasks cannot start here, and their state is unknown",
                        "start containerd, or drain the node if it is not meant to run tasks"});
  }
  // The disk is the likelier cause if both hang.
  if (disk_.is_hung()) {
    hang.cause = "the disk of " + probes_->directory() + " does not complete writes";
    warnings.push_back({Code::kDiskStalled, hang.cause + ", so tasks may not start here",
                        "look for I/O errors with `dmesg`, and repair the disk or reduce its load; "
                        "drain the node to move its running tasks without their local data"});
  }
  health_.set(std::move(warnings));
  if (std::exchange(hang_, hang) != hang) on_hang_(hang_);
}

}  // namespace shoal::worker
