// AssignmentCache writes the catalogue to disk, so that the next process can start without a
// manager.
//
// It acknowledges a round of services only after the write. Otherwise the next process could send
// traffic to a task that the leader stopped because of this acknowledgement. The strand owns it.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "worker/overlay/worker_context.h"

namespace shoal::worker {

class PolicyResolver;

class AssignmentCache {
 public:
  // A write follows a change after this delay, so that a burst of changes costs one write.
  static constexpr Duration kDelay = std::chrono::milliseconds(500);
  // The file is written whole, so the delay grows by kDelay for each this many objects.
  static constexpr size_t kObjectsPerDelay = 100;

  // `seeds` returns the gossip seeds to store. It is called only while the cluster is known.
  AssignmentCache(WorkerContext& context, const PolicyResolver& policies,
                  std::function<std::vector<HostPort>()> seeds);

  void save_soon();
  void save_now();
  // Starts the write that save_soon() has delayed, if there is one.
  void flush();
  void retry_if_failed();

  // Records that the catalogue has a version of the network that is not on disk.
  void mark_unsaved(const NetworkId& network) { unsaved_networks_.insert(network); }
  void save_if_unsaved(const NetworkId& network);

 private:
  void on_change(const AssignmentChange& change, const AssignmentFeed::Acknowledge& acknowledge);

  WorkerContext& context_;
  const PolicyResolver& policies_;
  const std::function<std::vector<HostPort>()> seeds_;
  const std::unique_ptr<Timer> timer_;
  std::set<NetworkId> unsaved_networks_;
  std::vector<AssignmentFeed::Acknowledge> awaiting_;  // These wait for the next write.
  size_t writes_in_flight_ = 0;
  bool delayed_ = false;
  bool failed_ = false;  // The latest write failed.
};

}  // namespace shoal::worker
