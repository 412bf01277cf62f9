#include "vxlan/filter/untracked.h"

namespace shoal::vxlan {
namespace {

constexpr uint32_t kTopVniBit = 1U << 23;

}  // namespace

UntrackedPort untracked_port(uint16_t port, Vni vni) { return {port, vni.value & kTopVniBit}; }

nft::Transaction render_untracked(const std::set<UntrackedPort>& ports) {
  using namespace nft;
  const TableId id{TableFamily::kInet, kUntrackedTable};
  if (ports.empty()) return Transaction::removing(id);
  // Before connection tracking, and after the reassembly of fragments, of which only the first says
  // its port.
  Chain input{"input", Hook{kFilter, kPrerouting, kRaw}};
  Chain output{"output", Hook{kFilter, kOutput, kRaw}};
  for (const auto& [port, half] : ports) {
    const Rule ours = Rule().protocol(kUdp).is(kDport, port).masked(kVni, kTopVniBit, half);
    input.rules.push_back(Rule(ours).is(kDaddrType, kLocal).notrack());
    output.rules.push_back(Rule(ours).notrack());
  }
  return Transaction::replacing({.id = id, .chains = {input, output}});
}

}  // namespace shoal::vxlan
