// Releases the names and addresses that a down node holds, and tells users how to do that. Pure.
#pragma once

#include <string_view>

#include "manager/control/commands.h"

namespace shoal::manager::control {

// Releases an endpoint of another node than `self`. `network` may be empty. It fails with kConflict
// if that node is not down, or if the endpoint belongs to a service.
Result<Command> release_endpoint(const Store& store, std::string_view network,
                                 std::string_view endpoint, const NodeId& self, Draw draw);

// Whether release_endpoint() released it. The store keeps the last kHandledRequests removals.
bool was_released_by_force(const Store& store, const EndpointId& id);

// Adds a remedy to the error of an attach if a down node holds the name or an address of `spec`.
Error advise_release(const Store& store, std::string_view network, const EndpointSpec& spec,
                     Error error);

}  // namespace shoal::manager::control
