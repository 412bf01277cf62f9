// Reads the flow records of "table bridge shoal-policy" (policy_table.h). Each call opens its own
// socket and blocks, so any thread may call at any time.
#pragma once

#include <vector>

#include "base/types/result.h"
#include "vxlan/model/flows.h"
#include "vxlan/netlink/namespace.h"
#include "vxlan/netlink/open_flows.h"

namespace shoal::vxlan {

struct PolicyFlows {
  std::vector<PolicyFlow> flows;
  bool full = false;  // A set of records is full, so some flows may be missing.
};

// `overlay` is an overlay's namespace. The result is empty if it has no policy table.
Result<PolicyFlows> read_policy_flows(const NamespaceFd& overlay);

}  // namespace shoal::vxlan
