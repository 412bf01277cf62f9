// Decides which backends of a service this node can use. DNS, VIPs, the routing mesh and floating
// IPs all ask here, and pass PeerLiveness::missing(). No manager is needed for the decision.
//
// Only the backends with the best Reachability are used, and a missing node counts as unreachable.
// A service therefore never loses all of its backends, as in Envoy's panic mode: often this node is
// the isolated one, or only the daemons of the others are down. A backend that is in use stays
// until it is unreachable, so a sound path never moves a client.
//
// The result is always a subset of the current backends, so the leader may stop a task as soon as
// the node has applied the update that removes it. Pure.
#pragma once

#include <array>
#include <map>
#include <set>
#include <span>
#include <vector>

#include "worker/service/peer_reach.h"

namespace shoal::worker {

// The addresses of a service's backends on one network.
struct BackendAddresses {
  std::vector<Ip> usable;
  std::vector<Ip> weighted;  // Each usable address is repeated according to its weight.
  std::vector<Ip> missing;   // These are left out, and cannot answer a pending request.
};

bool has_reachable_backend(const ServiceView& service, const std::set<NodeId>& missing);
// `in_use` is the previous selection. An unproven backend waits for its first probe, unless clients
// would keep the choice that they made meanwhile, as with client affinity or cached DNS answers.
BackendAddresses select_backends(const ServiceView& service, const NetworkId& network,
                                 const std::set<NodeId>& missing, const PeerReach& reach = {},
                                 std::span<const Ip> in_use = {}, bool clients_cache = false);

// BackendSelection follows the result of select_backends() for one service on one network, in time
// that depends only on what changes. The owner calls put() for a backend that is new or has
// changed, or whose node's evidence has changed (see Catalogue::backends_on() and ReachChange), and
// then take() once for all of these.
class BackendSelection {
 public:
  struct Selected {
    NodeId node;
    std::vector<Ip> addresses;
    uint32_t weight = 1;

    friend bool operator==(const Selected&, const Selected&) = default;
  };
  // A backend whose addresses or weight have changed is in the first two lists.
  struct Change {
    std::vector<Selected> removed;
    std::vector<Selected> added;
    std::vector<Ip> missing;  // These removed addresses are still backends, but are unreachable.

    bool empty() const { return removed.empty() && added.empty(); }
  };

  // See select_backends() for `clients_cache`. A backend that is not on `network` is erased.
  void put(const ServiceView& service, const ServiceView::Backend& backend,
           const NetworkId& network, const std::set<NodeId>& missing, const PeerReach& reach = {},
           bool clients_cache = false);
  void erase(const TaskId& task);
  Change take();

  // These describe the selection as of the last take(). The first visits every backend.
  std::vector<Selected> selected() const;
  std::vector<Ip> missing() const;

 private:
  struct Entry {
    Selected backend;
    Reachability rank = Reachability::kReachable;
    bool used = false;
  };
  using Entries = std::map<TaskId, Entry>;
  static constexpr size_t kRanks = static_cast<size_t>(Reachability::kUnreachable) + 1;

  void link(const Entries::value_type& entry);
  void unlink(const Entries::value_type& entry);

  Entries entries_;
  std::array<size_t, kRanks> ranked_{};          // The index is a Reachability.
  std::array<std::set<TaskId>, kRanks> unused_;  // The same.
  std::set<TaskId> used_unreachable_;
  // These two are collected until take(). The tasks were in use, and changed only their weight.
  std::vector<Selected> removed_;
  std::set<TaskId> kept_;
};

}  // namespace shoal::worker
