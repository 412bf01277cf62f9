// Removes many links of an overlay's namespace together. The kernel waits for RCU grace periods
// after each removal, tens of milliseconds in all, but only once for a whole link group.
#pragma once

#include <vector>

#include "vxlan/netlink/socket.h"
#include "vxlan/plan/op.h"

namespace shoal::worker {

// Removes the links of the DeleteLink operations with which `plan` begins, if there are several.
// Apply the plan afterwards. It then removes what this function could not.
void remove_links_together(vxlan::NetlinkSocket& overlay, const vxlan::Plan& plan);

// Removes the endpoints' ports, and with them their interfaces. Returns how many there were.
Result<size_t> remove_ports(vxlan::NetlinkSocket& overlay,
                            const std::vector<EndpointId>& endpoints);

// Removes all of Shoal's links, so that the VNI is free when it returns.
Status remove_marked_links(vxlan::NetlinkSocket& overlay);

}  // namespace shoal::worker
