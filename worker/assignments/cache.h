// AssignmentCache writes the catalogue to disk, so that the next process can start without a
// manager.
//
// Each change is appended to a log (cache_log.h). The cache is written whole when the leader has
// sent all objects again, and when the log has more entries than the cache has objects.
//
// It acknowledges a round of services only after the write. Otherwise the next process could send
// traffic to a task that the leader stopped because of this acknowledgement. The strand owns it.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "worker/assignments/cache_log.h"
#include "worker/assignments/cache_store.h"
#include "worker/assignments/cluster_view.h"

namespace shoal::worker {

class PolicyResolver;

class AssignmentCache {
 public:
  // A write follows a change after this delay, so that a burst of changes costs one write.
  static constexpr Duration kDelay = std::chrono::milliseconds(500);
  // The delay of a whole write grows by kDelay for each this many objects.
  static constexpr size_t kObjectsPerDelay = 100;
  // The log may have this many entries more than the cache has objects.
  static constexpr size_t kSpareLogEntries = 256;

  // `seeds` returns the gossip seeds to store. It is called only while the cluster is known.
  AssignmentCache(ClusterView& context, CacheStore& store, const PolicyResolver& policies,
                  std::function<std::vector<HostPort>()> seeds);

  // Writes the whole cache.
  void save_now();
  // The cluster's settings or the gossip seeds may have changed.
  void save_cluster_soon();
  // Starts a delayed write now.
  void flush();
  void retry_if_failed();
  // Writes every change so far. It may call `done` before it returns.
  void when_saved(std::function<void(bool saved)> done);

  // Records that the catalogue has a version of the network that is not on disk.
  void mark_unsaved(const NetworkId& network);
  void save_if_unsaved(const NetworkId& network);

 private:
  void on_change(const AssignmentChange& change, const AssignmentFeed::Acknowledge& acknowledge);
  Assignments entry_of(const AssignmentChange& change) const;
  ClusterInfo cluster() const;
  void log(Assignments entry);
  void count_entries(size_t entries);
  void save_soon();
  void write_soon();
  void write();
  // Returns the callback of a write that starts now.
  std::function<void(Status)> begin_write();

  ClusterView& context_;
  CacheStore& store_;
  const PolicyResolver& policies_;
  const std::function<std::vector<HostPort>()> seeds_;
  const std::unique_ptr<Timer> timer_;
  std::set<NetworkId> unsaved_networks_;
  std::vector<AssignmentFeed::Acknowledge> awaiting_;  // These wait for the next write.
  CacheChanges unlogged_;
  ClusterInfo cluster_;     // as it is on disk, or in unlogged_
  size_t log_entries_ = 0;  // since the last whole write, including those of unlogged_
  size_t writes_in_flight_ = 0;
  bool whole_due_ = false;
  bool delayed_ = false;
  bool failed_ = false;  // The latest write failed.
};

}  // namespace shoal::worker
