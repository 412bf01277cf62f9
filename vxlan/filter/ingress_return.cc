#include "vxlan/filter/ingress_return.h"

#include <array>

#include "vxlan/filter/client_aliases.h"

namespace shoal::vxlan {
namespace {

// A UDP flow that is silent for longer than the kernel remembers it is over. Who is not in a full
// set gets no answer: it has room for 5,800 new flows a second, and takes memory only as it fills.
constexpr uint32_t kHeardTimeoutMs = 180'000;
constexpr uint32_t kMaxHeard = 1U << 20;

uint32_t number_of(const IngressGate& gate) {
  const auto bytes = gate.address.bytes().last<3>();
  return static_cast<uint32_t>(bytes[0] << 16 | bytes[1] << 8 | bytes[2]);
}

nft::Table arrival_table(const ReturnTables& tables, std::span<const MapElement> elements) {
  using namespace nft;
  Table out{{TableFamily::kInet, kIngressTable}};
  out.sets = {{"gates", {kEtherSaddr}, {kMark}}, {"zones", {kEtherSaddr}, {kCtZone}}};
  for (Set& map : out.sets) map.add_own(elements);
  const Mapped gate{{kEtherSaddr}, "gates"};
  const Mapped zone{{kEtherSaddr}, "zones"};
  Chain arrive{"arrive", Hook{kFilter, kPrerouting, kRaw}, add_client_aliases(tables, out)};
  arrive.rules.push_back(
      Rule().is(kIifname, tables.ifname).set_from(kMark, gate).set_from(kCtZone, zone));
  out.chains.push_back(std::move(arrive));
  if (tables.v4 && tables.named) {
    // The task's own NAT rules come first.
    out.chains.push_back({"named",
                          Hook{kNat, kPrerouting, kDstnat + 10},
                          {Rule()
                               .is(kIifname, tables.ifname)
                               .is(daddr(Family::kV4), *tables.v4)
                               .protocol(kTcp)
                               .dnat(Family::kV4, nft::Value(*tables.named))}});
  }
  // As it is of nat, two connections that differ in their zone alone get different ports of the
  // client here.
  out.chains.push_back({"admit",
                        Hook{kNat, kInput, kSrcnat},
                        {Rule().is_not(kIifname, tables.ifname).accept(),
                         Rule().set_from(kCtMark, gate).accept(), Rule().drop()}});
  // Not before nat, which may lead elsewhere what has no way yet.
  Chain back{"back",
             Hook{kRoute, kOutput, 0},
             {Rule().masked(kMark, kIngressMask, kIngressMark).accept(),
              Rule()
                  .masked(kCtMark, kIngressMask, kIngressMark)
                  .set_from(kMark, Copied{kCtMark})
                  .accept()}};
  for (const std::optional<Ip>& address : {tables.v4, tables.v6}) {
    if (!address) continue;
    const Family family = address->family();
    back.rules.push_back(Rule()
                             .is(kOifname, tables.ifname)
                             .is(nexthop(family), return_via(family))
                             .reject_no_route());
  }
  out.chains.push_back(back);
  return out;
}

nft::Table departure_table(const ReturnTables& tables, std::span<const MapElement> elements) {
  using namespace nft;
  Set macs{"macs", {kMark}, {kEtherDaddr}};
  macs.add_own(elements);
  const Rule to_gate = Rule()
                           .masked(kMark, kIngressMask, kIngressMark)
                           .set_from(kEtherDaddr, Mapped{macs.key, macs.name});
  return {.id = {TableFamily::kNetdev, kIngressTable},
          .sets = {macs},
          .chains = {{"out", Hook{kFilter, kEgress, 0, tables.ifname}, {to_gate}}}};
}

nft::Table heard_table(const ReturnTables& tables) {
  using namespace nft;
  const Rule tcp = Rule().protocol(kTcp).accept();
  const auto datagram = [] { return Rule().one_of(kL4proto, {kUdp, kSctp}); };
  Chain note{
      "note", Hook{kFilter, kInput, 110}, {tcp, Rule().is_not(kIifname, tables.ifname).accept()}};
  Chain source{"source", Hook{kFilter, kOutput, kRaw}, {tcp}};
  Table out{{TableFamily::kInet, kHeardTable}};
  for (const Family family : {Family::kV4, Family::kV6}) {
    const bool v4 = family == Family::kV4;
    const Set heard{.name = v4 ? "heard4" : "heard6",
                    .key = {saddr(family), kL4proto, kSport, kDport},
                    .timeout_ms = kHeardTimeoutMs,
                    .max_size = kMaxHeard};
    out.sets.push_back(heard);
    const std::optional<Ip>& address = v4 ? tables.v4 : tables.v6;
    if (!address) continue;
    note.rules.push_back(datagram().update(heard.key, heard.name));
    source.rules.push_back(datagram()
                               .in({daddr(family), kL4proto, kDport, kSport}, heard.name)
                               .set(saddr(family), *address));
  }
  out.chains = {note, source};
  return out;
}

}  // namespace

const Ip& return_via(Family family) {
  static const Ip v4 = Ip::v4(std::array<uint8_t, 4>{169, 254, 83, 1});
  static const Ip v6 = Ip::v6({0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x53});
  return family == Family::kV4 ? v4 : v6;
}

uint32_t gate_mark(const IngressGate& gate) { return kIngressMark | number_of(gate); }

std::optional<Ip> gate_next_hop(const IngressGate& gate, Family family) {
  if (family == Family::kV4) {
    return gate.address.is_v4() ? std::optional(gate.address) : std::nullopt;
  }
  const auto number = gate.address.bytes().last<3>();
  return Ip::v6({0xfe, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x53, number[0], number[1], number[2]});
}

std::vector<MapElement> arrival_elements(const IngressGate& gate) {
  const uint32_t number = number_of(gate);
  return {MapElement::make("gates", Fields().mac(gate.mac), Fields().mark(gate_mark(gate))),
          MapElement::make("zones", Fields().mac(gate.mac),
                           Fields().zone(static_cast<uint16_t>(number)))};
}

MapElement departure_element(const IngressGate& gate) {
  return MapElement::make("macs", Fields().mark(gate_mark(gate)), Fields().mac(gate.mac));
}

nft::Transaction render_return_removal() {
  return {{{TableFamily::kInet, kIngressTable},
           {TableFamily::kNetdev, kIngressTable},
           {TableFamily::kInet, kHeardTable}},
          {}};
}

nft::Transaction render_return_tables(const ReturnTables& tables,
                                      std::span<const IngressGate> gates, bool datagrams,
                                      EgressHook hook) {
  std::vector<MapElement> elements;
  for (const IngressGate& gate : gates) {
    for (MapElement& each : arrival_elements(gate)) elements.push_back(std::move(each));
    elements.push_back(departure_element(gate));
  }
  nft::Transaction out = render_return_removal();
  out.added.push_back(arrival_table(tables, elements));
  if (hook == EgressHook::kAvailable) out.added.push_back(departure_table(tables, elements));
  if (datagrams) out.added.push_back(heard_table(tables));
  return out;
}

}  // namespace shoal::vxlan
