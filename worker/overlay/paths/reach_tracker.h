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

class ReachTracker {
 public:
  // A scan reads every backend of the cluster, so scans are at least this far apart.
  static constexpr Duration kScanInterval = std::chrono::milliseconds(500);

  // `worker` has started, and outlives this as `transport` does. `on_attention` is called from the
  // timer when attention() may have changed.
  ReachTracker(const NodeId& self, Worker& worker, ProbeTransport& transport, Clock& clock,
               std::unique_ptr<Timer> timer, std::function<void()> on_attention);

  // The services or the node's endpoints may have changed.
  void scan_soon();
  void on_evidence(const PathKey& path, PathEvidence evidence);
  PathChecker::Attention attention() const;

 private:
  void scan();
  void publish();
  void log_changes(const PeerReach& before, const PeerReach& after) const;
  void wake_by(Instant when);
  void wake();

  const NodeId self_;
  Worker& worker_;
  ProbeTransport& transport_;
  Clock& clock_;
  const std::unique_ptr<Timer> timer_;
  const std::function<void()> on_attention_;
  OutlierDetector detector_;
  BackendPaths paths_;
  std::set<NetworkId> busy_;
  bool scan_wanted_ = false;
  bool outdated_ = false;  // The worker's PeerReach lacks some evidence.
  Instant next_scan_;
  Instant wake_at_ = Instant::max();
  Lifetime lifetime_;
};

}  // namespace shoal::worker
