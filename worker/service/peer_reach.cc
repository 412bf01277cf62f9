#include "worker/service/peer_reach.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "base/types/list_changes.h"

namespace shoal::worker {
namespace {

template <typename Key, typename Value>
auto differing_entries(const std::map<Key, Value>& a, const std::map<Key, Value>& b) {
  std::vector<std::pair<Key, Value>> out;
  std::set_symmetric_difference(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(out));
  return out;
}

}  // namespace

Reachability PeerReach::of(const NodeId& node, const NetworkId& network) const {
  const auto overlay = overlays.find(network);
  if (node == self || overlay == overlays.end()) return Reachability::kReachable;
  return of(PathKey(node, overlay->second));
}

Reachability PeerReach::of(const PathKey& path) const {
  const Path* const known = paths.find(path, &Path::first);
  return known == nullptr ? Reachability::kUnproven : known->second;
}

bool PeerReach::set(const PathKey& path, Reachability state) {
  if (state == Reachability::kUnproven) return paths.erase_key(path, &Path::first);
  return paths.put({path, state}, &Path::first);
}

ReachChange::ReachChange(const PeerReach& before, const PeerReach& after) {
  const auto changes = list_changes(before.paths, after.paths);
  for (const auto* paths : {&changes.removed, &changes.added}) {
    for (const PeerReach::Path* const path : *paths) nodes_.insert(path->first.first);
  }
  for (const auto& entry : differing_entries(before.overlays, after.overlays)) {
    networks_.insert(entry.first);
  }
}

}  // namespace shoal::worker
