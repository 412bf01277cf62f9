// PeerReach tells the load balancers how well this node's overlay traffic reaches each other node.
// The path checks produce it (worker/overlay/paths/outlier_detector.h). Pure.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "base/types/shared_list.h"
#include "worker/session/messages.h"
#include "worker/types/path_status.h"

namespace shoal::worker {

// The order is that of preference.
enum class Reachability : uint8_t {
  kReachable,   // Probes pass, or the peer cannot be checked.
  kUnproven,    // No probe has passed yet.
  kRecovering,  // Probes pass again, but the path has failed recently.
  kUnreachable,
};

// With the default value, every node is reachable.
struct PeerReach {
  using Path = std::pair<PathKey, Reachability>;

  NodeId self{};
  std::map<NetworkId, PathTransport> overlays{};  // These are the node's own.
  SharedList<Path> paths{};                       // It is sorted. Other paths are unproven.

  Reachability of(const NodeId& node, const NetworkId& network) const;
  Reachability of(const PathKey& path) const;
  // Returns whether the state is new.
  bool set(const PathKey& path, Reachability state);

  friend bool operator==(const PeerReach&, const PeerReach&) = default;
};

// The difference between two values of PeerReach.
class ReachChange {
 public:
  ReachChange(const PeerReach& before, const PeerReach& after);

  bool empty() const { return nodes_.empty() && networks_.empty(); }
  // The paths to these nodes have changed, and these networks have other path checks.
  const std::set<NodeId>& nodes() const { return nodes_; }
  const std::set<NetworkId>& networks() const { return networks_; }

 private:
  std::set<NodeId> nodes_;
  std::set<NetworkId> networks_;
};

}  // namespace shoal::worker
