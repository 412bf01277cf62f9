// The chains of "table inet shoal" that make a published port's replies reach the client, whatever
// the host's routing and the client's address are. Pure.
//
// Marks. If other programs route by policy, `mark_ports` marks each packet for the rules of
// worker/kernel/rule_plan.h. A packet of a bridge's port that another program has marked is left to
// that program's rules.
//
// Clients with an address of a bridge's subnet. The host would route their replies to the bridge.
// `detour` replaces the client's address for the routing decision alone, so that the default route
// applies, and `end_detour` restores the address. The connection's mark identifies these clients.
//
// Clients with an address of another subnet of the endpoint. The endpoint would reply on the wrong
// interface, so `client_nat` masquerades them.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "vxlan/filter/nft_table.h"
#include "vxlan/model/host.h"

namespace shoal::vxlan {

// A bit of the connection's mark, in addition to kIngressMark.
inline constexpr uint32_t kDetourBit = 0x80000000;

struct ReplyRouting {
  bool marks = false;
  std::map<Ip, uint32_t> uplinks;  // the bits of kUplinkMask for each host address that has them
  // An endpoint's published address, and a subnet on another of its interfaces. The subnets of one
  // address must not overlap.
  std::set<std::pair<Ip, Prefix>> other_subnets;

  friend bool operator==(const ReplyRouting&, const ReplyRouting&) = default;
};

// `table` must have the set "bridges".
void add_reply_routing(const ReplyRouting& routing, std::span<const BridgeRules> bridges,
                       nft::Table& table);

}  // namespace shoal::vxlan
