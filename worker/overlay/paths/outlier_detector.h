// OutlierDetector turns the evidence of the path checks into each path's Reachability. It follows
// Envoy's outlier detection, with paths in the place of hosts.
//
//     unproven      A new path stays here until a probe passes. If there is no evidence after
//                   kProbation, or the peer cannot answer path checks, it counts as reachable.
//     reachable     Only evidence of a failure ends this state. Silence never does.
//     unreachable   It lasts until probes pass again, even if the peer's daemon falls silent.
//     recovering    Probes must pass for a time that doubles with each recent ejection.
//
// Pure.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "worker/overlay/paths/probe_target.h"
#include "worker/service/peer_reach.h"

namespace shoal::worker {

class OutlierDetector {
 public:
  // The slowest verdict, on a handshake that does not complete, takes about six seconds.
  static constexpr Duration kProbation = std::chrono::seconds(8);
  static constexpr Duration kBaseRecovery = std::chrono::seconds(5);
  static constexpr Duration kMaxRecovery = std::chrono::minutes(5);
  // A path that was reachable for this long has no recent ejections.
  static constexpr Duration kMemory = std::chrono::minutes(5);

  // An earlier process has used these paths, so they need no proof.
  void adopt(const std::set<PathKey>& paths, Instant now);
  // These paths lead to backends. A path's probation begins when it is needed.
  void set_needed(const std::set<PathKey>& needed, Instant now);
  void add_needed(const PathKey& key, Instant now);
  void on_evidence(const PathKey& key, PathEvidence evidence, Instant now);
  // An update has borrowed the probes of these transports. Their ejections last until it ends.
  void set_paused(std::set<PathTransport> transports, Instant now);
  void tick(Instant now);
  Instant next_deadline() const;

  Reachability state(const PathKey& key) const;
  // Returns the paths that may have another state, or are needed or not, since the last call.
  std::set<PathKey> take_changes() { return std::exchange(changed_, {}); }

 private:
  struct Path {
    Reachability state = Reachability::kUnproven;
    bool needed = false;
    bool checked = false;  // The path checks have evidence about it.
    int ejections = 0;
    Instant reachable_since;
    Instant admit_at = Instant::max();
  };

  // Every change of a path goes through this.
  template <typename Change>
  void edit(PathKey key, const Change& change);
  static void admit(Path& path, Instant now);
  static void eject(Path& path, Instant now);
  static void recover(Path& path, Instant now);
  Instant unchecked_admission(const PathKey& key, Instant now) const;

  std::map<PathKey, Path> paths_;  // Each one is needed or checked.
  std::set<std::pair<Instant, PathKey>> admissions_;
  std::set<PathKey> changed_;
  std::set<PathTransport> paused_;
};

}  // namespace shoal::worker
