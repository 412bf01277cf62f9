#include "vxlan/filter/source_table.h"

#include "vxlan/filter/barrier.h"

namespace shoal::vxlan {

nft::Table render_source_table(const HostPort& local, const std::set<MapElement>& elements) {
  using namespace nft;
  // This is after the cleartext drop rules (barrier.h), which count their own test packets, and
  // before connection tracking and NAT.
  constexpr int32_t kEarly = -340;
  const Field source = saddr(local.ip.family());
  const Field destination = daddr(local.ip.family());
  const auto vxlan = [&] { return Rule().protocol(kUdp).is(kDport, local.port); };

  Table table{kSourceTable, {"not_a_member", "forwarded", "spoofed"}};
  table.sets = {{std::string(kSourceMembers), {source}}, {std::string(kSourceVnis), {kVni}}};
  const std::vector<MapElement> all(elements.begin(), elements.end());
  for (Set& set : table.sets) set.add_own(all);
  // The interface that holds the destination address is exempt, so that asymmetric routes work on
  // an underlay that is a bridge. The input chain admits only one destination.
  const Rule spoofed = vxlan()
                           .one_of(kIifkind, {"bridge", "veth", "macvlan", "ipvlan"})
                           .is_not(kDaddrTypeOnIif, kLocal)
                           .in({source}, kSourceMembers)
                           .is(kReversePath, 0U)
                           .count("spoofed")
                           .drop();
  const Rule forwarded = vxlan()
                             .in({destination}, kSourceMembers)
                             .not_in({source}, kSourceMembers)
                             .count("forwarded")
                             .drop();
  // A first fragment that is too short to hold the VNI matches neither of the first two rules.
  const std::vector<Rule> input = {
      vxlan().is(destination, local.ip).in({source}, kSourceMembers).accept(),
      vxlan().not_in({kVni}, kSourceVnis).accept(), vxlan().count("not_a_member").drop()};
  table.chains = {{"prerouting", Hook{kFilter, kPrerouting, kEarly}, {spoofed}},
                  {"input", Hook{kFilter, kInput, kEarly}, input},
                  {"forward", Hook{kFilter, kForward, kEarly}, {forwarded}}};
  return table;
}

std::set<MapElement> source_elements(const std::set<Ip>& members, const std::set<Vni>& vnis) {
  std::set<MapElement> out;
  for (const Ip& member : members)
    out.insert(MapElement::make(kSourceMembers, Fields().ip(member)));
  for (const Vni vni : vnis) out.insert({kSourceVnis, barrier_element(vni).key, {}, {}});
  return out;
}

}  // namespace shoal::vxlan
