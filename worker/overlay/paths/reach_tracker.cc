#include "worker/overlay/paths/reach_tracker.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "worker/overlay/paths/probe_transport.h"
#include "worker/overlay/worker.h"

namespace shoal::worker {

ReachTracker::ReachTracker(const NodeId& self, Worker& worker, ProbeTransport& transport,
                           Clock& clock, std::unique_ptr<Timer> timer,
                           std::function<void()> on_attention)
    : self_(self),
      worker_(worker),
      transport_(transport),
      clock_(clock),
      timer_(std::move(timer)),
      on_attention_(std::move(on_attention)) {
  scan();
  detector_.adopt(paths_.needed, clock_.now());
  publish();
  worker.assignments().subscribe(
      AssignmentStage::kPeers, "reach",
      lifetime_.guard([this](const AssignmentChange& change) { on_change(change); }));
}

void ReachTracker::on_change(const AssignmentChange& change) {
  if (!change.update.networks.empty()) {
    // The backends on an overlay that PeerReach does not know would be used without proof.
    scan();
    return publish();
  }
  if (change.shared_objects) return scan_by(next_scan_);
  for (const BackendChange& backend : change.backends) {
    if (backend.either().node == self_) continue;
    if (backend.after && !paths_.covers(*backend.after)) return scan_by(next_scan_);
    if (backend.before) scan_by(clock_.now() + kForgetAfter);
  }
}

void ReachTracker::review() {
  for (const auto& [network, transport] : paths_.overlays) {
    if (has_endpoint(network) != paths_.joined.contains(network)) return scan_by(next_scan_);
  }
}

bool ReachTracker::has_endpoint(const NetworkId& network) const {
  return !worker_.endpoint_table().on_network(network).empty();
}

void ReachTracker::scan_by(Instant when) {
  scan_at_ = std::min(scan_at_, when);
  wake_by(scan_at_);
}

void ReachTracker::on_evidence(const PathKey& path, PathEvidence evidence) {
  detector_.on_evidence(path, evidence, clock_.now());
  outdated_ = true;
  wake_by(clock_.now());
}

PathChecker::Attention ReachTracker::attention() const {
  // Without heartbeats, a path that fails again could end its recovery unnoticed.
  std::set<PathKey> busy = detector_.needed_in(Reachability::kRecovering);
  busy.merge(paths_.of(busy_));
  return {detector_.needed_in(Reachability::kUnproven), std::move(busy)};
}

void ReachTracker::scan() {
  scan_at_ = Instant::max();
  next_scan_ = clock_.now() + kScanInterval;
  paths_ = find_backend_paths(self_, worker_.catalogue(),
                              std::bind_front(&ReachTracker::has_endpoint, this));
  detector_.set_needed(paths_.needed, clock_.now());
  TrafficMeter::Overlays watched;
  for (const auto& [network, peers] : paths_.peers) watched[network] = paths_.overlays.at(network);
  transport_.watch_traffic(watched);
  outdated_ = true;
  wake_by(clock_.now());
}

void ReachTracker::publish() {
  PeerReach reach{self_, paths_.overlays, detector_.paths()};
  for (const PathKey& path : paths_.cut_by_nat) reach.paths[path] = Reachability::kUnreachable;
  if (reach == worker_.reach()) return;
  log_changes(worker_.reach(), reach);
  worker_.set_reach(std::move(reach));
}

void ReachTracker::log_changes(const PeerReach& before, const PeerReach& after) const {
  const auto is_ejected = [](const PeerReach& reach, const PathKey& path) {
    const auto found = reach.paths.find(path);
    return found != reach.paths.end() && found->second >= Reachability::kRecovering;
  };
  const auto& nodes = worker_.catalogue().nodes();
  for (const auto& [path, state] : after.paths) {
    const bool ejected = state >= Reachability::kRecovering;
    if (ejected == is_ejected(before, path)) continue;
    const auto node = nodes.find(path.first);
    const std::string name =
        node == nodes.end() ? path.first.str() : node->second.description.hostname;
    if (ejected) {
      log::info("paths", "load balancing avoids an unreachable node peer={} transport={}", name,
                to_string(path.second));
    } else {
      log::info("paths", "load balancing uses a node again peer={} transport={}", name,
                to_string(path.second));
    }
  }
}

void ReachTracker::wake_by(Instant when) {
  if (when >= wake_at_) return;
  wake_at_ = when;
  timer_->wake_at(std::max(when, clock_.now()), lifetime_.guard([this] { wake(); }));
}

void ReachTracker::wake() {
  const Instant now = clock_.now();
  if (now >= scan_at_) scan();
  wake_at_ = Instant::max();
  if (detector_.next_deadline() <= now) {
    detector_.tick(now);
    outdated_ = true;
  }
  const std::set<NetworkId> was_busy = std::exchange(busy_, transport_.busy_overlays());
  const bool outdated = std::exchange(outdated_, false);
  if (outdated) publish();
  if (outdated || busy_ != was_busy) on_attention_();
  wake_by(detector_.next_deadline());
  wake_by(scan_at_);
  if (!paths_.needed.empty()) wake_by(now + TrafficMeter::kSampleInterval);
}

}  // namespace shoal::worker
