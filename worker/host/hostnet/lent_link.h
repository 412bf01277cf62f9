// Interfaces that a network plugin made in the host's namespace for an endpoint: moved into the
// endpoint's, and given back at the end, for the plugin removes what it made.
//
// Used on the thread of the host's plane. What the interface is to be like inside is planned and
// repaired as any endpoint's (vxlan/plan/plan.h).
#pragma once

#include "vxlan/netlink/socket.h"
#include "worker/kernel/handles.h"

namespace shoal::worker {

// Nothing when it is inside already, or is nowhere. kConflict when the host itself uses it, or
// Shoal does: no plugin has that to give.
Status bring_lent(const vxlan::DesiredEndpoint& wanted, vxlan::NetlinkSocket& host,
                  EndpointHandle& handle);

// Under the name that it had. Nothing when it is gone, or its namespace is.
Status return_lent(const DepartedEndpoint& departed, const vxlan::NamespaceFd& host);

// Returns the MAC address of the interface in the endpoint's namespace, or zero if it has none of
// its own.
Mac lent_mac(EndpointHandle& handle);

}  // namespace shoal::worker
