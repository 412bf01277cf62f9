// RuntimeCheck runs on every node, and decides when to probe containerd and when to warn about it.
// The leader's Liveness turns the warning into the node's status, and the scheduler then prefers
// other nodes. The first probe follows a failed task, because a host that only attaches network
// namespaces needs no containerd. This is a pure core with one owner.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "base/types/health_warning.h"
#include "model/command.h"
#include "model/node_conditions.h"

namespace shoal::manager {

// The probe is repeated at this interval until it succeeds.
inline constexpr Duration kRuntimeProbeInterval = std::chrono::seconds(2);

class RuntimeCheck {
 public:
  // `probe` returns whether containerd listens on `socket`. It must not block.
  RuntimeCheck(std::string socket, std::function<bool()> probe)
      : socket_(std::move(socket)), probe_(std::move(probe)) {}

  // Returns true if the reports caused a probe.
  bool on_reports(const std::vector<TaskReport>& reports, Instant now) {
    const auto failed = [](const TaskReport& report) {
      return report.status.state == TaskState::kRejected ||
             report.status.state == TaskState::kFailed;
    };
    if (std::ranges::none_of(reports, failed)) return false;
    probe(now);
    return true;
  }
  void tick(Instant now) {
    if (now < next_probe_) return;
    next_probe_ = Instant::max();
    probe(now);
  }
  Instant next_deadline() const { return next_probe_; }

  std::vector<HealthWarning> warnings() const {
    if (reachable_) return {};
    return {{kNoRuntimeCode,
             "containerd does not listen on " + socket_ + ", so tasks cannot start here",
             "start containerd, or drain the node if it is not meant to run tasks"}};
  }

 private:
  void probe(Instant now) {
    reachable_ = probe_();
    if (!reachable_) next_probe_ = now + kRuntimeProbeInterval;
  }

  std::string socket_;
  std::function<bool()> probe_;
  bool reachable_ = true;
  Instant next_probe_ = Instant::max();
};

}  // namespace shoal::manager
