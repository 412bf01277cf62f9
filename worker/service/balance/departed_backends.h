// DepartedBackends decides when the connections to a task are beyond hope.
//
// A task that leaves the backends of its service keeps its connections while it drains. It is lost
// when it has left and cannot answer either, because its node has failed or its endpoint is gone.
// The caller then deletes the task's conntrack entries. The client's next packet is load-balanced
// like a new connection, and the task that receives it sends a reset.
//
// A task on a failed node is not lost while the managers still list it, so a short outage ends no
// connection. Pure.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "worker/session/catalogue.h"

namespace shoal::worker {

using LostBackends = std::map<NetworkId, std::set<Ip>>;

class DepartedBackends {
 public:
  // Tells whether an endpoint of the network has the address, or may have it.
  using Exists = std::function<bool(const NetworkId&, const Ip&)>;

  void follow(std::span<const BackendChange> changes);
  // Returns each lost address once. `failed` holds the nodes that gossip has marked as failed.
  LostBackends take_lost(const std::set<NodeId>& failed, const Exists& exists);
  bool empty() const { return departed_.empty(); }

 private:
  std::map<std::pair<NetworkId, Ip>, NodeId> departed_;
};

}  // namespace shoal::worker
