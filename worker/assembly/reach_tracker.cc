#include "worker/assembly/reach_tracker.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "worker/assembly/worker.h"
#include "worker/overlay/paths/probe_transport.h"

namespace shoal::worker {
namespace {

// While an update checks an overlay's new transport, the one in use may get no probes.
std::set<PathTransport> paused_transports(const std::map<NetworkId, PathTransport>& overlays,
                                          const Catalogue& catalogue) {
  std::set<PathTransport> out;
  for (const auto& [id, transport] : overlays) {
    const manager::NetworkUpdate& update = catalogue.networks().at(id)->update;
    if (update.stage == manager::NetworkUpdate::Stage::kCheck) out.insert(transport);
  }
  return out;
}

}  // namespace

ReachTracker::ReachTracker(const NodeId& self, Worker& worker, ProbeTransport& transport,
                           Clock& clock, std::unique_ptr<Timer> timer, OnAttention on_attention)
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
  if (!change.update.networks.empty() || !change.update.removed_networks.empty()) review();
  if (change.nodes) return scan_by(next_scan_);
  for (const BackendChange& backend : change.backends) {
    if (backend.either().node == self_) continue;
    if (backend.after) add_backend(*backend.after);
    if (backend.before) scan_by(clock_.now() + kForgetAfter);
  }
}

void ReachTracker::review() {
  const auto overlays = overlays_among(worker_.sandboxes().table().networks(), worker_.catalogue());
  detector_.set_paused(paused_transports(overlays, worker_.catalogue()), clock_.now());
  wake_by(detector_.next_deadline());
  if (overlays == paths_.overlays) return;
  if (std::ranges::includes(paths_.overlays, overlays)) return scan_by(next_scan_);
  // The backends on an overlay that PeerReach does not know would be used without proof.
  scan();
  publish();
}

void ReachTracker::scan_by(Instant when) {
  scan_at_ = std::min(scan_at_, when);
  wake_by(scan_at_);
}

void ReachTracker::on_evidence(const PathKey& path, PathEvidence evidence) {
  detector_.on_evidence(path, evidence, clock_.now());
  wake_by(clock_.now());
}

void ReachTracker::update_attention() {
  if (std::set<NetworkId> busy = transport_.busy_overlays(); busy != busy_) {
    busy_ = std::move(busy);
    unattended_.insert(paths_.needed.begin(), paths_.needed.end());
  }
  PathChecker::AttentionChanges changes;
  for (const PathKey& path : std::exchange(unattended_, {})) {
    PathChecker::Attention& attention = changes[path];
    if (!paths_.needed.contains(path)) continue;
    const Reachability state = detector_.state(path);
    attention.awaited = state == Reachability::kUnproven;
    // Without heartbeats, a path that fails again could end its recovery unnoticed.
    attention.busy = state == Reachability::kRecovering || paths_.serves(path, busy_);
  }
  if (!changes.empty()) on_attention_(changes);
}

void ReachTracker::scan() {
  scan_at_ = Instant::max();
  next_scan_ = clock_.now() + kScanInterval;
  paths_ = find_backend_paths(self_, worker_.catalogue(), worker_.sandboxes().table().networks());
  detector_.set_needed(paths_.needed, clock_.now());
  watch_traffic();
  wake_by(clock_.now());
}

void ReachTracker::add_backend(const ServiceView::Backend& backend) {
  const size_t watched = paths_.peers.size();
  for (const PathKey& path : paths_.add(backend, worker_.catalogue())) {
    detector_.add_needed(path, clock_.now());
    wake_by(clock_.now());
  }
  if (paths_.peers.size() != watched) watch_traffic();
}

void ReachTracker::watch_traffic() {
  TrafficMeter::Overlays watched;
  for (const auto& [network, peers] : paths_.peers) watched[network] = paths_.overlays.at(network);
  transport_.watch_traffic(watched);
}

void ReachTracker::publish() {
  const PeerReach& before = worker_.services().reach();
  std::set<PathKey> paths = detector_.take_changes();
  bool changed = before.self != self_ || before.overlays != paths_.overlays;
  if (!changed && paths.empty()) return;
  PeerReach reach{self_, paths_.overlays, before.paths};
  for (const PathKey& path : paths) {
    const Reachability state =
        paths_.cut_by_nat.contains(path) ? Reachability::kUnreachable : detector_.state(path);
    if (!reach.set(path, state)) continue;
    changed = true;
    log_change(path, before.of(path), state);
  }
  unattended_.merge(paths);
  if (changed) worker_.services().set_reach(std::move(reach));
}

void ReachTracker::log_change(const PathKey& path, Reachability before, Reachability after) const {
  const bool ejected = after >= Reachability::kRecovering;
  if (after == Reachability::kUnproven || ejected == (before >= Reachability::kRecovering)) return;
  const auto& nodes = worker_.catalogue().nodes();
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

void ReachTracker::wake_by(Instant when) {
  if (when >= wake_at_) return;
  wake_at_ = when;
  timer_->wake_at(std::max(when, clock_.now()), lifetime_.guard([this] { wake(); }));
}

void ReachTracker::wake() {
  const Instant now = clock_.now();
  if (now >= scan_at_) scan();
  wake_at_ = Instant::max();
  detector_.tick(now);
  publish();
  update_attention();
  wake_by(detector_.next_deadline());
  wake_by(scan_at_);
  if (!paths_.needed.empty()) wake_by(now + TrafficMeter::kSampleInterval);
}

}  // namespace shoal::worker
