// The effect of `network update` on a network's spec. Raft's apply uses it, so it must not change.
#pragma once

#include "model/objects.h"

namespace shoal::manager {

// NetworkSpec::subnets stays as the network was created. Network::subnets gets the added ones.
NetworkSpec edited_spec(NetworkSpec spec, const NetworkEdit& edit);

}  // namespace shoal::manager
