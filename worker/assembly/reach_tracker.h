// ReachTracker is the shell around the OutlierDetector. It follows the services' backends, gives
// the worker its PeerReach, and tells the path checks which paths matter most.
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <memory>
#include <set>

#include "base/ports/ports.h"
#include "base/types/lifetime.h"
#include "worker/overlay/paths/backend_paths.h"
#include "worker/overlay/paths/outlier_detector.h"
#include "worker/overlay/paths/path_checker.h"

namespace shoal::worker {

class ProbeTransport;
class Worker;
struct AssignmentChange;

class ReachTracker {
 public:
  using OnAttention = std::function<void(const PathChecker::AttentionChanges&)>;

  // A scan reads the peers on all of this node's overlays, so scans are at least this far apart. A
  // new backend needs none.
  static constexpr Duration kScanInterval = std::chrono::milliseconds(500);
  // A path stays needed for up to this long after its last backend has left, because that backend
  // is usually being replaced.
  static constexpr Duration kForgetAfter = std::chrono::seconds(30);

  // `worker` has started, and outlives this as `transport` does. `on_attention` is called from the
  // timer with the paths that may matter in another way now.
  ReachTracker(const NodeId& self, Worker& worker, ProbeTransport& transport, Clock& clock,
               std::unique_ptr<Timer> timer, OnAttention on_attention);

  // The node's endpoints may have changed.
  void review();
  void on_evidence(const PathKey& path, PathEvidence evidence);

 private:
  void on_change(const AssignmentChange& change);
  void scan_by(Instant when);
  void scan();
  void add_backend(const ServiceView::Backend& backend);
  void watch_traffic();
  void publish();
  void log_change(const PathKey& path, Reachability before, Reachability after) const;
  void update_attention();
  void wake_by(Instant when);
  void wake();

  const NodeId self_;
  Worker& worker_;
  ProbeTransport& transport_;
  Clock& clock_;
  const std::unique_ptr<Timer> timer_;
  const OnAttention on_attention_;
  OutlierDetector detector_;
  BackendPaths paths_;
  std::set<NetworkId> busy_;
  std::set<PathKey> unattended_;  // The path checks may have an outdated attention for these.
  Instant next_scan_;             // No scan is due before this.
  Instant scan_at_ = Instant::max();
  Instant wake_at_ = Instant::max();
  Lifetime lifetime_;
};

}  // namespace shoal::worker
