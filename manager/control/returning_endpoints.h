// Attaches a container that may have had a lease on the network before. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "manager/control/commands.h"

namespace shoal::manager::control {

// See dispatch::AttachEndpointRequest.
struct PreviousLease {
  std::vector<Ip> preferred;
  EndpointId replaces;
  WallTime confirmed_at;
};

// As attach_endpoint(). It also fails with kAlreadyExists if a preferred address is a container's
// fixed address, if a name has gained another owner, or if the lease to replace was released by
// force. It fails with kConflict while that lease still exists, or while a node that has not
// reported since a recovery has one of that name.
Result<Command> attach_returning(const Store& store, EndpointId id, std::string_view network,
                                 const NodeId& node, EndpointSpec spec,
                                 const PreviousLease& previous, Draw draw);

}  // namespace shoal::manager::control
