#include "worker/overlay/paths/outlier_detector.h"

#include <algorithm>

namespace shoal::worker {

void OutlierDetector::adopt(const std::set<PathKey>& paths, Instant now) {
  for (const PathKey& key : paths) admit(paths_[key], now);
  set_needed(paths, now);
}

void OutlierDetector::set_needed(const std::set<PathKey>& needed, Instant now) {
  for (const PathKey& key : needed) paths_.try_emplace(key);
  for (auto& [key, path] : paths_) {
    path.needed = needed.contains(key);
    if (path.state == Reachability::kUnproven) {
      path.admit_at = std::min(path.admit_at, now + kProbation);
    }
  }
  std::erase_if(paths_,
                [](const auto& item) { return !item.second.needed && !item.second.checked; });
}

void OutlierDetector::on_evidence(const PathKey& key, PathEvidence evidence, Instant now) {
  Path& path = paths_[key];
  path.checked = evidence != PathEvidence::kNone;
  if (evidence == PathEvidence::kFails) return eject(path, now);
  if (path.checked && path.state == Reachability::kUnproven) return admit(path, now);
  if (!path.checked && !path.needed) {
    paths_.erase(key);
  } else if (path.state == Reachability::kUnreachable) {
    if (evidence == PathEvidence::kPasses) return recover(path, now);
    // No probe can show the repair of a path that is not checked any more.
    if (!path.checked) path.admit_at = now + kProbation;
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
  for (auto& [key, path] : paths_) {
    if (path.admit_at <= now) admit(path, now);
  }
}

Instant OutlierDetector::next_deadline() const {
  Instant next = Instant::max();
  for (const auto& [key, path] : paths_) next = std::min(next, path.admit_at);
  return next;
}

std::map<PathKey, Reachability> OutlierDetector::paths() const {
  std::map<PathKey, Reachability> out;
  for (const auto& [key, path] : paths_) {
    if (path.state != Reachability::kUnproven) out.emplace_hint(out.end(), key, path.state);
  }
  return out;
}

std::set<PathKey> OutlierDetector::needed_in(Reachability state) const {
  std::set<PathKey> out;
  for (const auto& [key, path] : paths_) {
    if (path.needed && path.state == state) out.insert(out.end(), key);
  }
  return out;
}

}  // namespace shoal::worker
