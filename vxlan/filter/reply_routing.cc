#include "vxlan/filter/reply_routing.h"

#include <algorithm>

#include "vxlan/filter/ingress_table.h"
#include "vxlan/model/policy_rule.h"

namespace shoal::vxlan {
namespace {

using namespace nft;

constexpr Family kBothFamilies[] = {Family::kV4, Family::kV6};
constexpr uint32_t kDetourMark = kIngressMark | kDetourBit;
constexpr int32_t kAfterDstnat = kDstnat + 1;

std::string set_name(const std::string& stem, Family family) {
  return stem + (family == Family::kV4 ? "4" : "6");
}

// These addresses are reserved (RFC 7600 and RFC 3849), so only a default route matches them.
Ip detour_address(Family family) {
  if (family == Family::kV4) return Ip::v4({192, 0, 0, 8});
  return Ip::v6({0x20, 0x01, 0x0d, 0xb8, 0x53, 0x53, 0, 0, 0, 0, 0, 0, 0, 0, 0, 8});
}

// Matches a packet that has the source address of an endpoint, but comes from elsewhere.
Rule from_outside(Family family) {
  return Rule().in({saddr(family)}, set_name("subnets", family)).not_in({kIifname}, "bridges");
}

void add_subnet_sets(std::span<const BridgeRules> bridges, Table& table) {
  for (const Family family : kBothFamilies) {
    Set subnets{.name = set_name("subnets", family), .key = {saddr(family)}, .interval = true};
    for (const BridgeRules& bridge : bridges) {
      for (const Prefix& subnet : bridge.subnets) {
        if (subnet.ip.family() != family) continue;
        subnets.add_interval(Fields().ip(subnet.first()), Fields().ip(subnet.last()));
      }
    }
    table.sets.push_back(std::move(subnets));
  }
}

void add_mark_chains(const ReplyRouting& routing, Table& table) {
  Chain uplink{"mark_uplink"};
  for (const auto& [address, bits] : routing.uplinks) {
    uplink.rules.push_back(Rule()
                               .family(address.family())
                               .is(original_daddr(address.family()), address)
                               .set_from(kMark, Blended{kMark, ~kUplinkMask, bits})
                               .leave());
  }
  Chain ports{"mark_ports"};
  ports.rules.push_back(Rule().masked(kMark, kMarkByte, kIngressMark).go_to(uplink.name));
  for (const Family family : kBothFamilies) {
    ports.rules.push_back(Rule()
                              .family(family)
                              .is(kMark, 0)
                              .in({reply_saddr(family)}, set_name("subnets", family))
                              .set(kMark, kBridgeKind | kNoUplink)
                              .go_to(uplink.name));
  }
  const Chain own{"route_own",
                  Hook{kRoute, kOutput, kAfterDstnat},
                  {Rule().has(kCtStatus, kDnatted).go_to(ports.name)}};
  // An uplink that is a VXLAN device would route its outer packet by the mark, back into itself.
  const Chain unmark{"unmark_ports",
                     Hook{kFilter, kPostrouting, kRaw},
                     {Rule()
                          .masked(kMark, kEitherKindMask, kBridgeKind)
                          .has(kCtStatus, kDnatted)
                          .set_from(kMark, Copied{kMark, ~kMarkByte})}};
  table.chains.insert(table.chains.end(), {uplink, ports, own, unmark});
}

void add_detour_chains(std::span<const BridgeRules> bridges, Table& table) {
  // A client that has a more specific route needs no detour. These are single rules because nft
  // 1.0.6 cannot load a saved ruleset that looks up "fib oifname" in a named set.
  Chain flag{"flag_detour"};
  for (const BridgeRules& bridge : bridges) {
    for (const Prefix& subnet : bridge.subnets) {
      flag.rules.push_back(Rule()
                               .within(saddr(subnet.ip.family()), subnet.network())
                               .is(kLinkToSaddr, bridge.bridge)
                               .set_from(kCtMark, Blended{kCtMark, ~kMarkByte, kDetourMark}));
    }
  }
  Chain find{"find_detour"};
  Chain detour{"detour"};
  Chain restore{"restore_client"};
  for (const Family family : kBothFamilies) {
    const Ip address = detour_address(family);
    const Copied client{original_saddr(family)};
    find.rules.push_back(from_outside(family).is_not(kDaddrType, kLocal).go_to(flag.name));
    // The check of the source spares ICMP errors that routers send about the connection.
    detour.rules.push_back(
        from_outside(family).is(kCtDirection, kOriginal).set(saddr(family), address));
    detour.rules.push_back(
        Rule().family(family).is(kCtDirection, kReply).set(daddr(family), address));
    for (const Field field : {saddr(family), daddr(family)}) {
      restore.rules.push_back(Rule().is(field, address).set_from(field, client));
    }
  }
  // The forward chains of all firewalls see the client's real address.
  const Chain end{"end_detour",
                  Hook{kFilter, kForward, kRaw},
                  {Rule().masked(kCtMark, kMarkByte, kDetourMark).go_to(restore.name)}};
  table.chains.insert(table.chains.end(), {flag, find, detour, restore, end});
}

void add_client_nat(const ReplyRouting& routing, Table& table) {
  Chain nat{"client_nat", Hook{kNat, kPostrouting, kSrcnat - 2}};
  for (const Family family : kBothFamilies) {
    // A translation to the same address stops the later chain from masquerading the client as if
    // it were an endpoint.
    nat.rules.push_back(from_outside(family)
                            .is(kOifname, kIngressLink)
                            .is_not(kSaddrType, kLocal)
                            .snat(family, Copied{saddr(family)}));
    Set others{.name = set_name("other_subnets", family),
               .key = {daddr(family), saddr(family)},
               .interval = true};
    for (const auto& [address, subnet] : routing.other_subnets) {
      if (address.family() != family) continue;
      others.add_interval(Fields().ip(address).ip(subnet.first()),
                          Fields().ip(address).ip(subnet.last()));
    }
    if (others.elements.empty()) continue;
    nat.rules.push_back(Rule()
                            .has(kCtStatus, kDnatted)
                            .in({kOifname}, "bridges")
                            .in(others.key, others.name)
                            .masquerade());
    table.sets.push_back(std::move(others));
  }
  table.chains.push_back(std::move(nat));
}

}  // namespace

void add_reply_routing(const ReplyRouting& routing, std::span<const BridgeRules> bridges,
                       nft::Table& table) {
  if (bridges.empty() && !routing.marks) return;
  add_subnet_sets(bridges, table);
  Chain route{"route_ports", Hook{kFilter, kPrerouting, kAfterDstnat}};
  if (routing.marks) {
    add_mark_chains(routing, table);
    route.rules.push_back(Rule().has(kCtStatus, kDnatted).jump("mark_ports"));
  }
  add_detour_chains(bridges, table);
  route.rules.push_back(Rule().has(kCtState, kNew).has(kCtStatus, kDnatted).jump("find_detour"));
  route.rules.push_back(Rule().masked(kCtMark, kMarkByte, kDetourMark).go_to("detour"));
  table.chains.push_back(std::move(route));
  add_client_nat(routing, table);
}

}  // namespace shoal::vxlan
