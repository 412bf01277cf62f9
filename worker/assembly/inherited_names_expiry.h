// InheritedNamesExpiry decides when to drop the DNS names that an earlier daemon left in the data
// plane process. It waits for gossip. The names of a kept node whose own daemon is down then stay,
// because nobody else can announce them.
//
// Thread rule: the strand. It belongs to the host, and so outlives a worker.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <utility>

#include "base/runtime/strand.h"
#include "worker/assembly/worker.h"

namespace shoal::worker {

class InheritedNamesExpiry {
 public:
  // It returns null while no worker runs.
  using WorkerView = std::function<const Worker*()>;
  // See dns::InheritedNames::take_removals().
  using Drop = std::function<void(const std::set<NodeId>& awaited)>;

  // Create it when the daemon has restored its endpoints. Its last call of `drop` awaits no node.
  InheritedNamesExpiry(Strand& strand, const Clock& clock, WorkerView worker, Drop drop)
      : clock_(clock),
        worker_(std::move(worker)),
        drop_(std::move(drop)),
        timer_(strand.make_timer()) {
    check_after(PeerTracker::kAdoptGrace);
  }

 private:
  static std::set<NodeId> awaited_nodes(const Worker* worker) {
    std::set<NodeId> nodes;
    if (worker == nullptr) return nodes;
    for (const auto& [id, node] : worker->catalogue().nodes()) {
      if (worker->peers().liveness().kept_until(id) &&
          !worker->peers().endpoints().hides_endpoints_of(id))
        nodes.insert(id);
    }
    return nodes;
  }
  void check_after(Duration delay) {
    timer_->wake_at(clock_.now() + delay, [this] {
      const std::set<NodeId> awaited = awaited_nodes(worker_());
      if (awaited.empty()) return drop_(awaited);
      if (std::exchange(awaited_, awaited) != awaited) drop_(awaited);
      check_after(std::chrono::seconds(1));
    });
  }

  const Clock& clock_;
  const WorkerView worker_;
  const Drop drop_;
  std::set<NodeId> awaited_;
  const std::unique_ptr<Timer> timer_;
};

}  // namespace shoal::worker
