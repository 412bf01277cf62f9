#include "vxlan/filter/virtual_table.h"

namespace shoal::vxlan {

nft::Table render_virtual_table(std::string_view link, const Prefix& range, uint16_t gossip_port) {
  using namespace nft;
  constexpr uint32_t kSynOrAck = 0x12;
  const auto from_link = [&] { return Rule().is(kIifname, link); };
  const auto from_outside = [&] { return Rule().is_not(kIifname, link).is_not(kIifname, "lo"); };
  // This is before the DNAT of published ports, which answer on every address of the host.
  const std::vector<Rule> prerouting = {
      from_link().within(kIpSaddr, range).within(kIpDaddr, range).accept(), from_link().drop(),
      from_outside().within(kIpSaddr, range).drop(), from_outside().within(kIpDaddr, range).drop()};
  // A segment that opens no connection answers one of this host's own.
  const std::vector<Rule> input = {
      from_link().protocol(kUdp).is(kDport, gossip_port).accept(),
      from_link().protocol(kTcp).is(kDport, gossip_port).accept(),
      from_link().protocol(kTcp).masked_not(kTcpFlags, kSynOrAck, kSyn).accept(),
      from_link().protocol(kIcmp).accept(), from_link().drop()};
  const std::vector<Rule> forward = {from_link().drop(), Rule().is(kOifname, link).drop()};
  return {.id = kVirtualTable,
          .chains = {{"prerouting", Hook{kFilter, kPrerouting, kRaw}, prerouting},
                     {"input", Hook{kFilter, kInput, kRaw}, input},
                     {"forward", Hook{kFilter, kForward, kRaw}, forward}}};
}

}  // namespace shoal::vxlan
