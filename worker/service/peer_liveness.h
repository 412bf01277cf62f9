// PeerLiveness turns this node's evidence about the other nodes into their states. The evidence
// comes from gossip, from the beacons of data plane processes, and from the leader.
//
// missing() is the input of the backend selection in backends.h. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/types/time.h"
#include "gossip/swim/member.h"
#include "worker/session/catalogue.h"

namespace shoal::worker {

enum class PeerState : uint8_t {
  kAlive,   // There is no evidence of a failure. A suspect node is still alive.
  kKept,    // Gossip has marked the daemon failed, but the node's data plane sends beacons.
  kFailed,  // Gossip has marked the node failed, and no beacons explain that.
  kAbsent,  // The node has left, or gossip has not found it since this process started.
};

// What the caller must do about one node, in this order.
struct PeerEffects {
  // A node is heard again. After a partition, the session would otherwise wait for its backoff.
  bool hurry_session = false;
  // The manager at this address may be gone without having closed its connections.
  std::optional<HostPort> doubt_manager{};
  // Whether the node is missing now. It is unset if the evidence has no bearing on that.
  std::optional<bool> missing{};
  // The node is alive, and has a grace period to announce its hidden endpoints again.
  bool await_endpoints = false;
  // The node will not return, so its hidden endpoints can be deleted.
  bool drop_endpoints = false;

  friend bool operator==(const PeerEffects&, const PeerEffects&) = default;
};

class PeerLiveness {
 public:
  explicit PeerLiveness(const NodeId& self) : self_(self) {}

  // `managers` are those that the leader reported last.
  PeerEffects on_member(const gossip::MemberInfo& member,
                        const std::vector<manager::Node>& managers);
  // The node's data plane holds its tables until `until`. Without a time, its beacons have ended.
  PeerEffects on_beacons(const NodeId& node, std::optional<WallTime> until);
  // A beacon says that the node's daemon runs. If gossip still has the node as failed, this node's
  // packets do not reach it. Its beacons then count no more, until gossip finds it alive.
  PeerEffects on_daemon_runs(const NodeId& node);
  // The leader has removed the node from the cluster.
  PeerEffects on_removed(const NodeId& node);
  // Gossip reports failures only of nodes that it has known. This call marks the nodes as missing
  // that run a backend and are not among `members`, and returns them.
  std::set<NodeId> on_discovery_timeout(const std::map<ServiceId, ServicePtr>& services,
                                        const std::vector<gossip::MemberInfo>& members);

  PeerState state(const NodeId& node) const;
  // Whether the state is kKept or kFailed.
  bool daemon_failed(const NodeId& node) const { return failed_.contains(node); }
  // Returns the nodes whose state is kFailed or kAbsent.
  const std::set<NodeId>& missing() const { return missing_; }
  // Returns the nodes whose data planes ask to be kept, even if gossip still finds them alive.
  const std::map<NodeId, WallTime>& kept() const { return kept_; }
  std::optional<WallTime> kept_until(const NodeId& node) const {
    const auto found = kept_.find(node);
    return found == kept_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  bool set_missing(const NodeId& node, bool missing);

  NodeId self_;
  std::set<NodeId> failed_;
  std::set<NodeId> unreached_;  // These are among failed_. See on_daemon_runs().
  std::set<NodeId> missing_;
  std::map<NodeId, WallTime> kept_;
};

// Returns the new cluster port of a manager that gossip finds at another IP address than the leader
// reported. A manager advertises the same IP address for gossip and for its cluster port.
std::optional<HostPort> moved_control_address(const gossip::MemberInfo& member,
                                              const std::vector<manager::Node>& managers);

}  // namespace shoal::worker
