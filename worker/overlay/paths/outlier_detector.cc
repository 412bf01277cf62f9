#include "worker/overlay/paths/outlier_detector.h"

#include <algorithm>

namespace shoal::worker {

template <typename Change>
void OutlierDetector::edit(PathKey key, const Change& change) {
  Path& path = paths_[key];
  admissions_.erase({path.admit_at, key});
  change(path);
  if (!path.needed && !path.checked) {
    paths_.erase(key);
  } else if (path.admit_at != Instant::max()) {
    admissions_.emplace(path.admit_at, key);
  }
  changed_.insert(key);
}

void OutlierDetector::adopt(const std::set<PathKey>& paths, Instant now) {
  set_needed(paths, now);
  for (const PathKey& key : paths) edit(key, [now](Path& path) { admit(path, now); });
}

void OutlierDetector::set_needed(const std::set<PathKey>& needed, Instant now) {
  for (const PathKey& key : needed) add_needed(key, now);
  for (auto next = paths_.begin(); next != paths_.end();) {
    const auto& [key, known] = *next++;
    if (known.needed && !needed.contains(key)) edit(key, [](Path& path) { path.needed = false; });
  }
}

void OutlierDetector::add_needed(const PathKey& key, Instant now) {
  edit(key, [now](Path& path) {
    path.needed = true;
    if (path.state != Reachability::kUnproven) return;
    path.admit_at = std::min(path.admit_at, now + kProbation);
  });
}

void OutlierDetector::on_evidence(const PathKey& key, PathEvidence evidence, Instant now) {
  edit(key, [this, &key, evidence, now](Path& path) {
    path.checked = evidence != PathEvidence::kNone;
    if (evidence == PathEvidence::kFails) return eject(path, now);
    if (path.checked && path.state == Reachability::kUnproven) return admit(path, now);
    if (path.state != Reachability::kUnreachable) return;
    if (evidence == PathEvidence::kPasses) return recover(path, now);
    if (!path.checked) path.admit_at = unchecked_admission(key, now);
  });
}

// No probe can show the repair of a path that is not checked any more.
Instant OutlierDetector::unchecked_admission(const PathKey& key, Instant now) const {
  return paused_.contains(key.second) ? Instant::max() : now + kProbation;
}

void OutlierDetector::set_paused(std::set<PathTransport> transports, Instant now) {
  if (transports == paused_) return;
  paused_ = std::move(transports);
  for (const auto& [key, known] : paths_) {
    if (known.state != Reachability::kUnreachable || known.checked) continue;
    const Instant when = unchecked_admission(key, now);
    edit(key, [when](Path& path) { path.admit_at = when; });
  }
}

void OutlierDetector::admit(Path& path, Instant now) {
  path.state = Reachability::kReachable;
  path.reachable_since = now;
  path.admit_at = Instant::max();
}

void OutlierDetector::eject(Path& path, Instant now) {
  constexpr int kMaxCounted = 16;
  if (path.state == Reachability::kReachable) {
    if (now - path.reachable_since >= kMemory) path.ejections = 0;
    path.ejections = std::min(path.ejections + 1, kMaxCounted);
  }
  path.state = Reachability::kUnreachable;
  path.admit_at = Instant::max();
}

void OutlierDetector::recover(Path& path, Instant now) {
  if (path.ejections == 0) return admit(path, now);
  path.state = Reachability::kRecovering;
  path.admit_at = now + std::min(kBaseRecovery * (1 << (path.ejections - 1)), kMaxRecovery);
}

void OutlierDetector::tick(Instant now) {
  while (next_deadline() <= now) {
    edit(admissions_.begin()->second, [now](Path& path) { admit(path, now); });
  }
}

Instant OutlierDetector::next_deadline() const {
  return admissions_.empty() ? Instant::max() : admissions_.begin()->first;
}

Reachability OutlierDetector::state(const PathKey& key) const {
  const auto path = paths_.find(key);
  return path == paths_.end() ? Reachability::kUnproven : path->second.state;
}

}  // namespace shoal::worker
