// InterimBeacons sends this node's beacons from the daemon while it replaces shoal-dataplane.
//
// The old process must end before the worker starts, and the node is silent until the worker
// gossips. On a slow host, the other nodes would take that silence for the host's death.
#pragma once

#include <memory>
#include <string>

#include "base/ports/ports.h"
#include "worker/dataplane/process/presence_part.h"

namespace shoal::node {

class InterimBeacons {
 public:
  // DNS and the tunnel are down meanwhile, so a start that hangs is not hidden for longer.
  static constexpr Duration kLongest = std::chrono::minutes(2);

  // Sends to the nodes in the worker's cache until the result is destroyed. Returns null if there
  // is no usable cache.
  static std::unique_ptr<InterimBeacons> start(const std::string& state_dir, Duration hold,
                                               const Clock& clock);

 private:
  worker::dataplane::PresencePart sender_;
};

}  // namespace shoal::node
