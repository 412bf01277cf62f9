// InheritedNamesExpiry decides when to drop the DNS names that an earlier daemon left in the data
// plane process. It waits for gossip, and then for every kept node whose own daemon is down,
// because nobody else can announce that node's names.
//
// Thread rule: the strand. It belongs to the host, and so outlives a worker.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "base/runtime/strand.h"
#include "worker/overlay/worker.h"

namespace shoal::worker {

class InheritedNamesExpiry {
 public:
  // It returns null while no worker runs.
  using WorkerView = std::function<const Worker*()>;

  // Create it when the daemon has restored its endpoints. It calls `drop` at most once.
  InheritedNamesExpiry(Strand& strand, const Clock& clock, WorkerView worker,
                       std::function<void()> drop)
      : clock_(clock),
        worker_(std::move(worker)),
        drop_(std::move(drop)),
        timer_(strand.make_timer()) {
    check_after(PeerTracker::kAdoptGrace);
  }

 private:
  static bool awaits_kept_node(const Worker& worker) {
    return std::ranges::any_of(worker.catalogue().nodes(), [&worker](const auto& node) {
      return worker.kept_until(node.first) &&
             !worker.remote_endpoints().hides_endpoints_of(node.first);
    });
  }
  void check_after(Duration delay) {
    timer_->wake_at(clock_.now() + delay, [this] {
      const Worker* const worker = worker_();
      if (worker == nullptr || !awaits_kept_node(*worker)) return drop_();
      check_after(std::chrono::seconds(1));
    });
  }

  const Clock& clock_;
  const WorkerView worker_;
  const std::function<void()> drop_;
  const std::unique_ptr<Timer> timer_;
};

}  // namespace shoal::worker
