// Lets a task answer a client of the routing mesh that has one of the task's own addresses, or the
// broadcast address of one of its subnets. The kernel would drop the request, or deliver the reply
// locally. The task therefore sees such a client at an alias: the same address with its first bits
// moved into reserved space, 240.0.0.0/4 or 100::/16. The maps `aliased4` and `aliased6` remember
// the real addresses for the replies. Pure.
#pragma once

#include "vxlan/filter/ingress_return.h"

namespace shoal::vxlan {

// Adds the maps, and the chain `unalias`. Returns the rules for the task's prerouting hook, which
// must run before connection tracking.
std::vector<nft::Rule> add_client_aliases(const ReturnTables& task, nft::Table& table);

}  // namespace shoal::vxlan
