// "table ip shoal-own-name" is in the namespace of a project's task that has host ports. Those
// ports are forwarded to the task's gateway endpoint, but its server may listen only on the address
// of its own name, as under Compose. The table therefore DNATs them to that address.
//
// It leaves UDP alone, because a server on 0.0.0.0 would answer from another address. Pure.
#pragma once

#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline nft::Table render_own_name_table(const Ip& own) {
  using namespace nft;
  const Rule to_own = Rule()
                          .is(kIifname, "gw0")
                          .protocol(kTcp)
                          .is(kDaddrTypeOnIif, kLocal)
                          .dnat(Family::kV4, nft::Value(own));
  // The task's own NAT rules come first.
  return {.id = {TableFamily::kIp, "shoal-own-name"},
          .chains = {{"named", Hook{kNat, kPrerouting, kDstnat + 10}, {to_own}}}};
}

}  // namespace shoal::vxlan
