// Attaches BPF programs to links as tc filters, which outlive the daemon.
//
// Shoal has at most one filter in each direction of a link. It has a fixed handle and a late
// priority, so the filters of other programs run first and are never changed. The filter's name
// records whether Shoal added the clsact qdisc, so that a later process knows whether to remove it.
#pragma once

#include <map>
#include <string>

#include "vxlan/fastpath/loader.h"
#include "vxlan/netlink/socket.h"

namespace shoal::vxlan {

enum class TcHook { kIngress, kEgress };

// Returns "clsact" or "ingress" for the index of each link that has such a qdisc. A link can have
// only one of them, and "ingress" has no egress hook.
Result<std::map<int, std::string>> dump_filter_qdiscs(NetlinkSocket& socket);

// Replaces an earlier program of Shoal atomically. Changes nothing if `program` is attached.
Status ensure_tc_filter(NetlinkSocket& socket, int link, TcHook hook, const BpfProgram& program);

// Removes Shoal's filters from every link of the namespace, and each qdisc that Shoal added and no
// other filter uses.
Status remove_tc_filters(NetlinkSocket& socket);

}  // namespace shoal::vxlan
