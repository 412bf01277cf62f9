// PeerMoves follows the nodes whose endpoint records name another address than the managers list.
//
// Gossip does not prove who wrote a record, so the address is at first only a claim, which the
// tunnel tries. It replaces the listed address once the node has answered there with its key. The
// managers' next word on the node's address overrides both. Pure.
#pragma once

#include <map>
#include <vector>

#include "model/objects.h"
#include "worker/types/state.h"
#include "worker/types/tunnel_path.h"

namespace shoal::worker {

class PeerMoves {
 public:
  // A new record of the node names `vtep`. Returns whether that changes the result of apply().
  bool on_record(const manager::Node& node, const Ip& vtep);
  // Returns the nodes whose claims these paths prove.
  std::vector<NodeId> on_paths(const std::vector<TunnelPath>& paths);
  void on_nodes(const std::map<NodeId, manager::Node>& nodes);
  void apply(uint16_t tunnel_port, TunnelHost& host) const;

 private:
  struct Move {
    Ip listed;
    Ip proven;
    Ip claimed;
  };

  std::map<NodeId, Move> moves_;
};

}  // namespace shoal::worker
