// PathMonitor is the shell around the PathChecker. It moves frames and gossip notes, and turns the
// paths' states into health warnings, events and log lines. Its ReachTracker passes them
// on to the load balancers.
//
// Thread rule: strand.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/runtime/strand.h"
#include "worker/overlay/paths/path_checker.h"

namespace shoal::worker {

class ProbeTransport;
class ReachTracker;
class Worker;

class PathMonitor {
 public:
  using Checked = std::function<void(const std::string& hostname, Result<std::vector<PathCheck>>)>;

  // `worker` has started, and outlives this.
  PathMonitor(const NodeId& self, std::shared_ptr<ProbeTransport> transport, Worker& worker,
              Strand& strand, Clock& clock, Rng& rng);
  // Checks in progress fail.
  ~PathMonitor();

  void set_targets(const ProbeTargets& targets);
  // The node's endpoints may have changed.
  void review_soon();
  void on_note(const NodeId& from, ByteView bytes);
  // See PathChecker::check(). `done` gets this node's hostname too.
  void check(const std::function<bool(const ProbeTarget&)>& selected, Checked done);
  PathSnapshot snapshot() const;
  Duration distance() const { return core_.distance(); }

 private:
  void receive_frames();
  void carry_out();
  void announce(PathChecker::Effects::Change& change) const;
  std::string hostname_of(const NodeId& node) const;
  // Fills in the hostnames of the peer and of the relay.
  void add_names(PathStatus& path) const;

  const NodeId self_;
  const std::shared_ptr<ProbeTransport> transport_;
  Worker& worker_;
  Clock& clock_;
  PathChecker core_;
  std::unique_ptr<ReachTracker> reach_;
  std::shared_ptr<void> listener_;
  std::unique_ptr<Timer> timer_;
  Instant wake_at_ = Instant::max();
  std::map<uint64_t, Checked> checks_;
  uint64_t last_check_ = 0;
  health::Source health_;
};

}  // namespace shoal::worker
