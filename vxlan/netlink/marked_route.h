// Routes for packets that carry a mark: a rule sends them to a table of their own. Everything is
// put so that it may be there already, and is removed so that it may be gone.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/types/ip.h"
#include "vxlan/model/policy_rule.h"
#include "vxlan/netlink/socket.h"

namespace shoal::vxlan {

// Returns the rules of IPv4 and IPv6, each family in the order in which the kernel applies them.
Result<std::vector<PolicyRule>> dump_rules(NetlinkSocket& socket);

struct RuleChanges {
  size_t added = 0;
  size_t removed = 0;

  // Rules that only moved to another priority were not missing.
  bool restored() const { return added > removed; }
};

// Makes `wanted` the only rules of `present` that `is_own` accepts. It adds rules in the given
// order before it removes any, so that no packet finds a gap.
Result<RuleChanges> sync_rules(NetlinkSocket& socket, std::span<const PolicyRule> present,
                               std::span<const PolicyRule> wanted,
                               bool (*is_own)(const PolicyRule&));

// `link`: index there. `gateway` need not be in a subnet of the link; without one the destination
// is on the link.
Status put_route(NetlinkSocket& socket, uint32_t table, const Prefix& destination,
                 const std::optional<Ip>& gateway, int link);
// Adds an on-link route unless the table has one to that destination, and returns whether it did.
// Unlike put_route(), it causes no notification if nothing changes.
Result<bool> restore_route(NetlinkSocket& socket, uint32_t table, const Prefix& destination,
                           int link);
// A permanent one.
Status put_neighbour(NetlinkSocket& socket, int link, const Ip& ip, const Mac& mac);

}  // namespace shoal::vxlan
