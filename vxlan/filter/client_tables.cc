#include "vxlan/filter/client_tables.h"

#include "base/types/overlay_client.h"

namespace shoal::vxlan {

nft::Table render_gateway_table(uint16_t dns_port) {
  using namespace nft;
  const auto from_client = [] { return Rule().is(kIifname, kClientLink); };
  Chain admit{"admit", Hook{kFilter, kPrerouting, kRaw}};
  Chain source{"postrouting", Hook{kNat, kPostrouting, kSrcnat}};
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Ip client = client_address(family);
    const Field hops = family == Family::kV4 ? kIpTtl : kIp6HopLimit;
    admit.rules.push_back(
        from_client().is(saddr(family), client).is(hops, kClientHopLimit).accept());
    source.rules.push_back(Rule().is(saddr(family), client).masquerade());
  }
  admit.rules.push_back(from_client().drop());
  Chain names{"names", Hook{kNat, kPrerouting, kDstnat}};
  for (const uint8_t protocol : {kUdp, kTcp}) {
    if (dns_port == 0) break;
    names.rules.push_back(from_client()
                              .family(Family::kV4)
                              .protocol(protocol)
                              .is(kDport, 53U)
                              .is(kDaddrType, kLocal)
                              .dnat_with_port(Ip::v4({127, 0, 0, 11}), dns_port));
  }
  // It follows the chain of shoal-vip, which refuses a virtual IP without backends.
  const Chain forward{
      "forward",
      Hook{kFilter, kForward, 10},
      {Rule().has(kCtState, kEstablished | kRelated).accept(),
       from_client().is_not(kOifname, kClientLink).has(kCtState, kNew).accept(), Rule().drop()}};
  // A reply outside the TCP window is not translated, and the gateway would answer it with a reset.
  const Chain input{
      "input", Hook{kFilter, kInput, 0}, {Rule().protocol(kTcp).has(kCtState, kInvalid).drop()}};
  return {.id = kGatewayTable, .chains = {admit, names, forward, input, source}};
}

nft::Table render_exposed_table(const std::map<std::string, std::vector<Prefix>>& links) {
  using namespace nft;
  Chain prerouting{"prerouting", Hook{kFilter, kPrerouting, kRaw}};
  Chain forward{"forward", Hook{kFilter, kForward, kRaw}};
  for (const auto& [link, subnets] : links) {
    for (const Prefix& subnet : subnets) {
      const Family family = subnet.ip.family();
      prerouting.rules.push_back(Rule()
                                     .is(daddr(family), client_address(family))
                                     .within(saddr(family), subnet)
                                     .is_not(kIifname, link)
                                     .drop());
    }
    forward.rules.push_back(Rule().is(kOifname, link).drop());
    forward.rules.push_back(Rule().is(kIifname, link).drop());
  }
  return {.id = kExposedTable, .chains = {prerouting, forward}};
}

}  // namespace shoal::vxlan
