// Relays is the part of gossip that asks other members about the nodes which this node does not
// hear, and that answers such questions (gossip/node/relay_search.h). Gossip's thread rule applies.
#pragma once

#include <optional>
#include <vector>

#include "gossip/driver/gossip.h"
#include "gossip/node/relay_search.h"

namespace shoal::gossip {

class Relays {
 public:
  virtual ~Relays() = default;

  // See RelaySearch for these two. Nodes that are not members are skipped.
  virtual void search(std::vector<NodeId> urgent, std::vector<NodeId> routine,
                      std::vector<NodeId> relays) = 0;
  virtual std::optional<RelayAnswer> answer_about(const NodeId& target) const = 0;
  // An authentic beacon of the node's data plane has just arrived.
  virtual void beacon_received(const NodeId& node, WallTime kept_until) = 0;
};

// Returns null unless `gossip` came from Gossip::start().
inline Relays* relays_of(Gossip* gossip) { return dynamic_cast<Relays*>(gossip); }

}  // namespace shoal::gossip
