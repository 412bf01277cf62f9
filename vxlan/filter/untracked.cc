#include "vxlan/filter/untracked.h"

namespace shoal::vxlan {

nft::Transaction render_untracked(const std::set<uint16_t>& ports) {
  using namespace nft;
  const TableId id{TableFamily::kInet, kUntrackedTable};
  if (ports.empty()) return Transaction::removing(id);
  // Before connection tracking, and after the reassembly of fragments, of which only the first says
  // its port.
  Chain input{"input", Hook{kFilter, kPrerouting, kRaw}};
  Chain output{"output", Hook{kFilter, kOutput, kRaw}};
  for (const uint16_t port : ports) {
    input.rules.push_back(Rule().protocol(kUdp).is(kDport, port).is(kDaddrType, kLocal).notrack());
    output.rules.push_back(Rule().protocol(kUdp).is(kDport, port).notrack());
  }
  return Transaction::replacing({.id = id, .chains = {input, output}});
}

}  // namespace shoal::vxlan
