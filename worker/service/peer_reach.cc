#include "worker/service/peer_reach.h"

#include <algorithm>
#include <iterator>
#include <vector>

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
  const auto path = paths.find({node, overlay->second});
  return path == paths.end() ? Reachability::kUnproven : path->second;
}

ReachChange::ReachChange(const PeerReach& before, const PeerReach& after) {
  for (const auto& entry : differing_entries(before.paths, after.paths)) {
    nodes_.insert(entry.first.first);
  }
  for (const auto& entry : differing_entries(before.overlays, after.overlays)) {
    networks_.insert(entry.first);
  }
}

bool ReachChange::affects(const ServiceView& service) const {
  const auto on_changed = [this](const auto& entry) { return networks_.contains(entry.first); };
  return std::ranges::any_of(service.backends, [&](const ServiceView::Backend& backend) {
    return nodes_.contains(backend.node) || std::ranges::any_of(backend.addresses, on_changed);
  });
}

}  // namespace shoal::worker
