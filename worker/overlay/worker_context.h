// WorkerContext holds what the parts of the overlay driver share: the view of the cluster and the
// ports. The strand owns it.
#pragma once

#include "worker/assignments/cluster_view.h"
#include "worker/overlay/ports.h"

namespace shoal::worker {

struct WorkerContext : ClusterView {
  Ports ports;

  // Returns the overlay endpoints of this node.
  const EndpointTable::Endpoints& locals() const {
    return ports.sandboxes.table().all(Scope::kOverlay);
  }
};

}  // namespace shoal::worker
