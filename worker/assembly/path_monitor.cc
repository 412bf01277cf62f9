#include "worker/assembly/path_monitor.h"

#include <algorithm>

#include "base/runtime/events.h"
#include "base/runtime/log.h"
#include "worker/assembly/reach_tracker.h"
#include "worker/assembly/worker.h"
#include "worker/overlay/paths/path_warnings.h"
#include "worker/overlay/paths/probe_transport.h"

namespace shoal::worker {

PathMonitor::PathMonitor(const NodeId& self, std::shared_ptr<ProbeTransport> transport,
                         Worker& worker, Strand& strand, Clock& clock, Rng& rng)
    : self_(self),
      transport_(std::move(transport)),
      worker_(worker),
      clock_(clock),
      core_(
          self, transport_->token(),
          {[this](const NodeId& node) {
             return worker_.peers().liveness().state(node) != PeerState::kAlive;
           },
           [this](const ProbeTarget& target) { return transport_->handshake(target); },
           [this](const ProbeTarget& target) { return transport_->dropped_from(target.address); }},
          rng),
      timer_(strand.make_timer()) {
  const auto on_attention = [this](const PathChecker::AttentionChanges& changes) {
    core_.set_attention(changes, clock_.now());
    carry_out();
  };
  reach_ = std::make_unique<ReachTracker>(self, worker, *transport_, clock, strand.make_timer(),
                                          on_attention);
  listener_ = transport_->listen(strand, [this] {
    receive_frames();
    carry_out();
  });
}

PathMonitor::~PathMonitor() {
  for (const auto& [id, done] : checks_) done({}, unavailable("the node's worker is stopping"));
}

void PathMonitor::receive_frames() {
  for (const auto& [network, frame] : transport_->receive()) {
    core_.receive_frame(network, frame, clock_.now());
  }
}

void PathMonitor::set_targets(const ProbeTargets& targets) {
  core_.set_targets(targets, clock_.now());
  carry_out();
}

void PathMonitor::review_soon() { reach_->review(); }

void PathMonitor::on_note(const NodeId& from, ByteView bytes) {
  const std::optional<PathNote> note = decode_path_note(bytes);
  if (!note) return;
  // A report must include the probes that still wait in a socket.
  receive_frames();
  core_.receive_note(from, *note, clock_.now());
  carry_out();
}

void PathMonitor::check(const std::function<bool(const ProbeTarget&)>& selected, Checked done) {
  checks_.emplace(++last_check_, std::move(done));
  // Frames from before the call must not count as evidence.
  receive_frames();
  core_.check(last_check_, selected, clock_.now());
  carry_out();
}

void PathMonitor::carry_out() {
  PathChecker::Effects effects = core_.take_effects();
  for (const auto& frame : effects.frames) transport_->send(frame.network, frame.bytes, frame.tcp);
  for (auto& note : effects.notes) {
    gossip::Gossip* const gossip = worker_.membership().running();
    if (gossip != nullptr) gossip->send_note(note.to, std::move(note.bytes), note.every_route);
  }
  for (const auto& [path, evidence] : effects.evidence) reach_->on_evidence(path, evidence);
  if (!effects.changes.empty()) {
    const PathSnapshot now = snapshot();
    health_.set(path_warnings(now.hostname, now.paths));
  }
  for (auto& change : effects.changes) announce(change);
  if (const Instant next = core_.next_deadline(); next < wake_at_) {
    wake_at_ = next;
    timer_->wake_at(std::max(next, clock_.now()), [this] {
      wake_at_ = Instant::max();
      receive_frames();
      core_.tick(clock_.now());
      carry_out();
    });
  }
  for (auto& [id, results] : effects.checks) {
    for (PathCheck& result : results) add_names(result.status);
    const auto done = checks_.extract(id);
    if (done) done.mapped()(hostname_of(self_), std::move(results));
  }
}

void PathMonitor::announce(PathChecker::Effects::Change& change) const {
  PathStatus& path = change.status;
  add_names(path);
  const std::string name = hostname_of(self_);
  const bool faulty = is_faulty(path.state);
  log::info("paths", "path state changed peer={} port={} old={} new={}", path.hostname, path.port,
            to_string(change.before), to_string(path.state));
  // A path whose peer is gone has not recovered.
  if (path.state == PathState::kUnknown) return;
  events::Attributes attributes{
      {"name", name},
      {"peer", path.hostname},
      {"port", path.port},
      {"code", std::string(to_string(faulty ? path.state : change.before))}};
  if (faulty) {
    HealthWarning warning = path_warning(name, path);
    attributes["code"] = warning.code.name();
    attributes["cause"] = std::move(warning.cause);
  }
  events::emit("node", faulty ? "path_broken" : "path_recovered", self_.str(),
               std::move(attributes));
}

std::string PathMonitor::hostname_of(const NodeId& node) const {
  const auto& nodes = worker_.catalogue().nodes();
  const auto found = nodes.find(node);
  const bool named = found != nodes.end() && !found->second.description.hostname.empty();
  return named ? found->second.description.hostname : node.str();
}

void PathMonitor::add_names(PathStatus& path) const {
  path.hostname = hostname_of(path.peer);
  if (path.transport != PathTransport::kTunnel) return;
  if (const std::optional<NodeId> relay = worker_.sites().relay_of(path.peer)) {
    path.relay = hostname_of(*relay);
  }
  if (const TunnelPath* tunnel = worker_.sites().path_to(path.peer))
    path.over_tcp = tunnel->over_tcp;
}

PathSnapshot PathMonitor::snapshot() const {
  PathSnapshot out{hostname_of(self_), core_.paths(), core_.totals()};
  for (PathStatus& path : out.paths) add_names(path);
  return out;
}

}  // namespace shoal::worker
