#include "vxlan/filter/source_table.h"

#include <algorithm>

#include "vxlan/filter/barrier.h"

namespace shoal::vxlan {
namespace {

// A sender that forges addresses cannot make a set larger than this.
constexpr uint32_t kMaxDroppedSenders = 1024;

std::string chain_of(const SourceDrop& drop) { return "drop_" + std::string(drop.counter); }

}  // namespace

std::optional<DroppedSender> parse_dropped_sender(const MapElement& element) {
  constexpr size_t kNameSize = 16;
  const ByteView key(element.key);
  if (key.size() <= kNameSize) return std::nullopt;
  const Result<Ip> source = Ip::from_bytes(key.first(key.size() - kNameSize));
  if (!source) return std::nullopt;
  const ByteView name = key.last(kNameSize);
  return DroppedSender{*source, std::string(name.begin(), std::ranges::find(name, 0))};
}

nft::Table render_source_table(const HostPort& local, const std::set<MapElement>& elements) {
  using namespace nft;
  // This is after the cleartext drop rules (barrier.h), which count their own test packets, and
  // before connection tracking and NAT.
  constexpr int32_t kEarly = -340;
  const Field source = saddr(local.ip.family());
  const Field destination = daddr(local.ip.family());
  const auto vxlan = [&] { return Rule().protocol(kUdp).is(kDport, local.port); };

  Table table{kSourceTable};
  table.sets = {{std::string(kSourceMembers), {source}},
                {std::string(kSourceVnis), {kVni}},
                {std::string(kSourceUplinks), {kIifname}}};
  const std::vector<MapElement> all(elements.begin(), elements.end());
  for (Set& set : table.sets) set.add_own(all);
  // The interface that holds the destination address is exempt, so that asymmetric routes work on
  // an underlay that is a bridge. The input chain admits only one destination.
  const Rule spoofed = vxlan()
                           .one_of(kIifkind, {"bridge", "veth", "macvlan", "ipvlan"})
                           .not_in({kIifname}, kSourceUplinks)
                           .is_not(kDaddrTypeOnIif, kLocal)
                           .in({source}, kSourceMembers)
                           .is(kReversePath, 0U)
                           .go_to(chain_of(kDropSpoofed));
  const Rule forwarded = vxlan()
                             .in({destination}, kSourceMembers)
                             .not_in({source}, kSourceMembers)
                             .go_to(chain_of(kDropForwarded));
  // A first fragment that is too short to hold the VNI matches neither of the first two rules.
  const std::vector<Rule> input = {
      vxlan().is(destination, local.ip).in({source}, kSourceMembers).accept(),
      vxlan().not_in({kVni}, kSourceVnis).accept(), vxlan().go_to(chain_of(kDropNotAMember))};
  table.chains = {{"prerouting", Hook{kFilter, kPrerouting, kEarly}, {spoofed}},
                  {"input", Hook{kFilter, kInput, kEarly}, input},
                  {"forward", Hook{kFilter, kForward, kEarly}, {forwarded}}};
  for (const SourceDrop& drop : kSourceDrops) {
    const Key sender = {source, kIifname};
    table.counters.emplace_back(drop.counter);
    table.sets.push_back({.name = std::string(drop.senders),
                          .key = sender,
                          .timeout_ms = kDroppedSenderMs,
                          .max_size = kMaxDroppedSenders});
    // An update of a full set ends its rule, so the drop is a separate rule.
    table.chains.push_back(
        {chain_of(drop),
         {},
         {Rule().update(sender, drop.senders), Rule().count(drop.counter).drop()}});
  }
  return table;
}

std::set<MapElement> source_elements(const std::set<Ip>& members, const std::set<Vni>& vnis) {
  std::set<MapElement> out;
  for (const Ip& member : members)
    out.insert(MapElement::make(kSourceMembers, Fields().ip(member)));
  for (const Vni vni : vnis) out.insert({kSourceVnis, barrier_element(vni).key, {}, {}});
  return out;
}

MapElement uplink_element(std::string_view interface) {
  return MapElement::make(kSourceUplinks, Fields().ifname(interface));
}

}  // namespace shoal::vxlan
