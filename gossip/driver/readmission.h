// Readmission undoes Gossip::forget(). A restored cluster has the nodes again that were removed
// after its backup. Gossip's thread rule applies.
#pragma once

#include "gossip/driver/gossip.h"

namespace shoal::gossip {

class Readmission {
 public:
  virtual ~Readmission() = default;
  // The node's next packet makes it a member again. Any other node is ignored.
  virtual void readmit(const NodeId& node) = 0;
};

// Returns null unless `gossip` came from Gossip::start().
inline Readmission* readmission_of(Gossip* gossip) { return dynamic_cast<Readmission*>(gossip); }

}  // namespace shoal::gossip
