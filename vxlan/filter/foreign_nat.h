// Shoal's NAT chains run last, so another program's translation wins. An ACCEPT ends only its own
// chain, however, and the kernel goes on to Shoal's. The tables "shoal-no-nat" therefore repeat the
// other programs' rules that lead to an ACCEPT, just before Shoal's chains. In place of the ACCEPT,
// the copy translates the address to itself, which ends the kernel's walk (docs/adr/0041).
//
// A network's chosen source address outranks a MASQUERADE that names no source. For that, a second
// copy runs just before the original chain, and translates to that address in place of the rule.
//
// Conditions are copied as opaque bytes, so the kernel evaluates each of them as in the original.
// Only the child process of foreign_check.h reads rules.
#pragma once

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec/bytes.h"
#include "base/types/result.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

class NetlinkSocket;

// A copy stays in its family, because iptables' extensions depend on it.
inline constexpr std::string_view kNoNatTable = "shoal-no-nat";
inline constexpr TableId kNoNatTables[] = {{TableFamily::kInet, kNoNatTable},
                                           {TableFamily::kIp, kNoNatTable},
                                           {TableFamily::kIp6, kNoNatTable}};

namespace foreign {

// Both members hold netlink attributes, as the kernel lists them.
struct NatSet {
  Bytes definition;
  std::vector<Bytes> elements;
};

// Another program's NAT chain at the prerouting or postrouting hook.
struct NatChain {
  TableFamily family = TableFamily::kInet;
  bool postrouting = false;
  // Docker's users also exempt packets with a RETURN from iptables' POSTROUTING. In other chains, a
  // RETURN only guards the chain's own rules.
  bool return_exempts = false;
  std::string name;
  int32_t priority = nft::kSrcnat;
  // These read from the same table. A rule is the content of its NFTA_RULE_EXPRESSIONS.
  std::function<Result<std::vector<Bytes>>(const std::string& chain)> read_rules;
  std::function<Result<NatSet>(const std::string& set)> read_set;
};

// Lists the chains without reading any rule. `socket` must outlive the result.
Result<std::vector<NatChain>> nftables_nat_chains(NetlinkSocket& socket);

// The host table's maps from a subnet to its host_ipv4 or host_ipv6.
using ChosenSources = std::map<Family, NatSet>;
ChosenSources read_chosen_sources(NetlinkSocket& socket);

// Returns the batch that replaces kNoNatTables, or nothing if no rule needs a copy. In a base
// chain, an ACCEPT without a condition only restates the policy, and does not count.
Result<Bytes> encode_nat_exemptions(std::span<const NatChain> chains,
                                    const ChosenSources& chosen = {});

}  // namespace foreign
}  // namespace shoal::vxlan
