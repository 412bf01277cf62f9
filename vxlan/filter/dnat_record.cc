#include "vxlan/filter/dnat_record.h"

namespace shoal::vxlan {
namespace {

std::string_view record_set(Family family) { return family == Family::kV4 ? "dnat4" : "dnat6"; }

}  // namespace

void add_dnat_record(nft::Table& table) {
  using namespace nft;
  // This is the first priority that a nat chain may have. A chain that translates the source ends
  // the walk through the later ones.
  constexpr int32_t kBeforeAllSnat = -199;
  std::vector<Rule> rules = {Rule().masked(kCtStatus, kDnatted, 0).accept()};
  for (const Family family : {Family::kV4, Family::kV6}) {
    // The kernel limits such a set to 65535 elements. Without a size, its hash table starts small,
    // and without the "dynamic" flag, no garbage collector visits it every second.
    table.sets.push_back({std::string(record_set(family)), {daddr(family)}});
    rules.push_back(Rule().add_to({daddr(family)}, record_set(family)).accept());
  }
  table.counters.emplace_back(kUnrecordedCounter);
  rules.push_back(Rule().count(kUnrecordedCounter));
  table.chains.push_back({"record_out", Hook{kNat, kPostrouting, kBeforeAllSnat}, rules});
  table.chains.push_back({"record_in", Hook{kNat, kInput, kBeforeAllSnat}, rules});
}

MapElement dnat_record_element(const Ip& address) {
  return MapElement::make(record_set(address.family()), Fields().ip(address));
}

}  // namespace shoal::vxlan
