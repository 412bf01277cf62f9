// Applies ops to the kernel, in order.
#pragma once

#include <functional>
#include <string>

#include "vxlan/netlink/namespace.h"
#include "vxlan/netlink/socket.h"
#include "vxlan/plan/op.h"

namespace shoal::vxlan {

// Where ops act. The sockets live in the namespaces beside them; `endpoint*` may be null for a plan
// without endpoint ops.
struct Places {
  NetlinkSocket* host = nullptr;
  NetlinkSocket* overlay = nullptr;
  const NamespaceFd* overlay_space = nullptr;
  NetlinkSocket* endpoint = nullptr;
  const NamespaceFd* endpoint_space = nullptr;
  // Makes that TAP device; only for overlays that have one.
  std::function<Status(const Link&)> make_tunnel = nullptr;
  // The directory /proc/sys/net/ipv6/conf of `overlay_space`, or -1. It saves a slow lookup: the
  // kernel searches one list of all namespaces, newest first, for the name "ipv6" in that path.
  int overlay_ipv6_conf = -1;
};

// Runs of table entries go in batches. A failed entry does not hold up the other entries; a failed
// link op ends the plan, since what follows builds on it. The error tells all failures; the next
// pass tries again what is missing.
Status apply(const Plan& plan, const Places& places);

// Deletes the link with that alias, if there is one. True when there was.
Result<bool> delete_link_with_alias(NetlinkSocket& socket, const std::string& alias);

}  // namespace shoal::vxlan
