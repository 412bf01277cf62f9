// Reads the tables of iptables-legacy, which nftables does not show. The functions work in
// the calling thread's network namespace.
#pragma once

#include <vector>

#include "base/types/result.h"
#include "vxlan/filter/foreign_nat.h"
#include "vxlan/filter/foreign_walk.h"

namespace shoal::vxlan::foreign {

// Reading a table would create it, so this asks the kernel for the names of its tables instead.
bool has_legacy_table(Family family, const std::string& table = "filter");
// Returns the base chains, or none if there is no such table.
Result<std::vector<BaseChain>> legacy_chains(Family family, const std::string& table = "filter");
// The rules of these chains have the form that iptables-nft would give them.
Result<std::vector<NatChain>> legacy_nat_chains(Family family);

}  // namespace shoal::vxlan::foreign
