#include "vxlan/filter/ingress_table.h"

#include <algorithm>
#include <bit>

#include "vxlan/filter/client_lots.h"
#include "vxlan/filter/dnat_record.h"
#include "vxlan/filter/ports_table.h"
#include "vxlan/filter/reply_routing.h"
#include "vxlan/model/model.h"

namespace shoal::vxlan {
namespace {

using nft::Chain;
using nft::Hook;
using nft::Rule;

constexpr TableId kHostIngress{TableFamily::kInet, kIngressTable};

// Returns the range of the random number for a port with this many backends.
size_t random_range(size_t backends) {
  return backends <= kMostEvenLots ? backends : std::bit_ceil(backends);
}

uint32_t mark_of(size_t lots) { return kIngressMark | static_cast<uint32_t>(lots); }

// In the mark of `size`: lots are the clients'.
constexpr uint32_t kByClient = 1U << 20;
constexpr size_t kClientSizes[] = {kClientLots, kManyLots, kMostLots};

Chain draw_chain(std::string name, std::vector<Rule> rules) {
  rules.push_back(Rule().jump("lead"));
  rules.push_back(Rule().set(nft::kPriority, mark_of(0)));
  rules.push_back(Rule().jump("lead"));
  return {std::move(name), {}, std::move(rules)};
}

Rule pick_at_random(size_t range) {
  return Rule().set_from(nft::kPriority, nft::Random{static_cast<uint32_t>(range), kIngressMark});
}

Chain draw_by_chance(size_t lots) {
  return draw_chain("of" + std::to_string(lots), {pick_at_random(lots)});
}

// This is rejection sampling, for a port that fills more than half of the range. The last pick is
// from the lower half, which is full. It skews a backend's share by less than 2^-kTries.
Chain draw_with_retries(size_t range) {
  constexpr size_t kTries = 6;
  std::vector<Rule> rules(kTries, pick_at_random(range).jump("lead"));
  rules.push_back(pick_at_random(range / 2));
  return draw_chain("upto" + std::to_string(range), std::move(rules));
}

// With a seed, or each node would have its own.
Chain draw_by_client(size_t lots) {
  constexpr uint32_t kSeed = 0x53;
  std::vector<Rule> rules;
  for (const Family family : {Family::kV4, Family::kV6}) {
    const nft::Hashed lot{nft::saddr(family), static_cast<uint32_t>(lots), kSeed, kIngressMark};
    rules.push_back(Rule().set_from(nft::kPriority, lot));
  }
  return draw_chain("client" + std::to_string(lots), std::move(rules));
}

nft::Set ingress_map(std::string_view name) {
  using namespace nft;
  const Field address = name.back() == '4' ? kIpDaddr : kIp6Daddr;
  if (name.starts_with("sizeat"))
    return {std::string(name), {kL4proto, kDport, address}, {kPriority}};
  if (name.starts_with("lotat")) {
    return {std::string(name), {kL4proto, kDport, kPriority, address}, {address, kDport}};
  }
  if (name.starts_with("size")) return {std::string(name), {kL4proto, kDport}, {kPriority}};
  if (name.starts_with("lot"))
    return {std::string(name), {kL4proto, kDport, kPriority}, {address, kDport}};
  if (name.starts_with("at")) return {std::string(name), {address, kL4proto, kDport}};
  return {std::string(name), {kL4proto, kDport}};
}

// At other addresses than its own a port is nothing to this table.
void accept_elsewhere(std::vector<Rule>& out) {
  using namespace nft;
  out.push_back(Rule()
                    .family(Family::kV4)
                    .in({kL4proto, kDport}, "bound4")
                    .not_in({kIpDaddr, kL4proto, kDport}, "at4")
                    .accept());
  out.push_back(Rule()
                    .family(Family::kV6)
                    .in({kL4proto, kDport}, "bound6")
                    .not_in({kIp6Daddr, kL4proto, kDport}, "at6")
                    .accept());
}

nft::Blended with_ingress_mark(nft::Field mark) { return {mark, ~kIngressMask, kIngressMark}; }

void add_draw_chains(std::vector<Chain>& out) {
  using namespace nft;
  const Key lot = {kL4proto, kDport, kPriority};
  const Blended keeping_detour{kCtMark, ~kIngressMask | kDetourBit, kIngressMark};
  out.push_back(
      {"lead",
       {},
       {Rule().set_from(kCtMark, keeping_detour).set_from(kMark, with_ingress_mark(kMark)),
        Rule().dnat_with_port(Family::kV4, {lot, "lot4"}),
        Rule().dnat_with_port(Family::kV6, {lot, "lot6"}),
        Rule().dnat_with_port(Family::kV4, {{kL4proto, kDport, kPriority, kIpDaddr}, "lotat4"}),
        Rule().dnat_with_port(Family::kV6, {{kL4proto, kDport, kPriority, kIp6Daddr}, "lotat6"})}});
  std::vector<std::pair<uint32_t, std::string>> by_mark;
  for (size_t size = 1; size <= kMostEvenLots; ++size) {
    by_mark.emplace_back(mark_of(size), out.emplace_back(draw_by_chance(size)).name);
  }
  for (size_t range = 2 * kMostEvenLots; range <= kMostLots; range *= 2) {
    by_mark.emplace_back(mark_of(range), out.emplace_back(draw_with_retries(range)).name);
  }
  for (const size_t size : kClientSizes) {
    by_mark.emplace_back(mark_of(size) | kByClient, out.emplace_back(draw_by_client(size)).name);
  }
  std::vector<Rule> rules;
  accept_elsewhere(rules);
  rules.push_back(
      Rule().family(Family::kV4).set_from(kPriority, Mapped{{kL4proto, kDport}, "size4"}));
  rules.push_back(
      Rule().family(Family::kV6).set_from(kPriority, Mapped{{kL4proto, kDport}, "size6"}));
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Mapped size{{kL4proto, kDport, daddr(family)},
                      family == Family::kV4 ? "sizeat4" : "sizeat6"};
    rules.push_back(Rule().family(family).set_from(kPriority, size));
  }
  rules.push_back(Rule().vmap(kPriority, std::move(by_mark)));
  out.push_back({"draw", {}, rules});
}

// Linux applies no ICMP error to the uncached route of an IPv4 connection to one of the host's own
// addresses, except 127.0.0.1. Such a connection would stall when the network's MTU falls, so its
// segments must fit every transport from the start. These do on an underlay of 1280 bytes.
Rule clamp_own_connections() {
  using namespace nft;
  constexpr uint16_t kSafeMss = 1100;
  return Rule().is(kIifname, kIngressLink).is_not(kIpDaddr, Ip::v4(0x7f000001)).clamp_mss(kSafeMss);
}

Chain refusing_chain() {
  using namespace nft;
  std::vector<Rule> rules = {clamp_own_connections(), Rule().is_not(kCtState, kNew).accept()};
  accept_elsewhere(rules);
  // [::1] is relayed (worker/host/hostnet/loopback_relay.h).
  rules.push_back(Rule().is(kIp6Daddr, Ip::from_number(Family::kV6, 1)).protocol(kTcp).accept());
  rules.push_back(Rule().protocol(kTcp).in({kL4proto, kDport}, "held").reject_with_reset());
  rules.push_back(Rule().in({kL4proto, kDport}, "held").reject_port());
  return {"input", Hook{kFilter, kInput, 0}, rules};
}

}  // namespace

size_t client_lot_count(size_t backends) {
  if (backends == 0) return 0;
  if (backends <= kClientBackends) return kClientLots;
  return backends <= kManyBackends ? kManyLots : kMostLots;
}

std::vector<Ip> spread_clients(std::span<const Ip> backends) {
  return client_lots(client_lot_count(backends.size()), backends);
}

MapElement size_element(const IngressLead& lead) {
  const uint32_t size = lead.by_client ? mark_of(lead.lots.size()) | kByClient
                                       : mark_of(random_range(lead.lots.size()));
  const bool v4 = lead.lots.front().is_v4();
  Fields key = Fields().protocol(lead.protocol).port(lead.port);
  if (!lead.address) return MapElement::make(v4 ? "size4" : "size6", key, Fields().mark(size));
  return MapElement::make(v4 ? "sizeat4" : "sizeat6", key.ip(*lead.address), Fields().mark(size));
}

MapElement lot_element(const IngressLead& lead, size_t index) {
  const bool v4 = lead.lots[index].is_v4();
  Fields key = Fields().protocol(lead.protocol).port(lead.port).mark(mark_of(index));
  const Fields backend = Fields().ip(lead.lots[index]).port(lead.target);
  if (!lead.address) return MapElement::make(v4 ? "lot4" : "lot6", key, backend);
  return MapElement::make(v4 ? "lotat4" : "lotat6", key.ip(*lead.address), backend);
}

std::vector<MapElement> elements_of(const IngressLead& lead) {
  std::vector<MapElement> out;
  if (lead.lots.empty()) return out;
  out.reserve(lead.lots.size() + 1);
  out.push_back(size_element(lead));
  for (size_t i = 0; i < lead.lots.size(); ++i) out.push_back(lot_element(lead, i));
  return out;
}

std::optional<IngressLot> parse_lot(const MapElement& element) {
  constexpr size_t kField = 4;  // protocol, port and mark are padded to it
  const Bytes& key = element.key;
  if (key.size() < 3 * kField || element.value.size() < kField) return std::nullopt;
  const auto backend =
      Ip::from_bytes(std::span(element.value).first(element.value.size() - kField));
  if (!backend.ok()) return std::nullopt;
  IngressLot lot{key[0], static_cast<uint16_t>(key[kField] << 8 | key[kField + 1]), *backend};
  if (key.size() == 3 * kField) return lot;
  const auto address = Ip::from_bytes(std::span(key).subspan(3 * kField));
  if (!address.ok()) return std::nullopt;
  lot.address = *address;
  return lot;
}

MapElement held_element(uint8_t protocol, uint16_t port) {
  return MapElement::make("held", Fields().protocol(protocol).port(port));
}

std::vector<MapElement> bound_elements(uint8_t protocol, uint16_t port, const Ip& address) {
  const bool v4 = address.is_v4();
  const Fields key = Fields().protocol(protocol).port(port);
  const MapElement other_family = MapElement::make(v4 ? "bound6" : "bound4", key);
  if (address.is_unspecified()) return {other_family};
  return {other_family, MapElement::make(v4 ? "bound4" : "bound6", key),
          MapElement::make(v4 ? "at4" : "at6", Fields().ip(address).protocol(protocol).port(port))};
}

nft::Transaction render_ingress_removal() { return nft::Transaction::removing(kHostIngress); }

std::vector<TableId> gate_tables(EgressHook hook) {
  std::vector<TableId> tables = {{TableFamily::kNetdev, kIngressTable}};
  if (hook == EgressHook::kMissing) tables.push_back({TableFamily::kBridge, kIngressTable});
  return tables;
}

nft::Transaction render_gate_removal(EgressHook hook) { return {gate_tables(hook), {}}; }

nft::Transaction render_egress_probe() {
  return nft::Transaction::replacing(
      {.id = {TableFamily::kNetdev, "shoal-probe"},
       .chains = {{"out", Hook{nft::kFilter, nft::kEgress, 0, "lo"}}}});
}

nft::Transaction render_gate_table(EgressHook hook) {
  using namespace nft;
  const std::string bridge(kBridgeName);
  const Chain in{
      "in",
      Hook{kFilter, kIngress, 0, bridge},
      // No rule sees behind tags of VLAN 0, which the kernel takes off afterwards.
      {Rule().none_of(kEtherType, {kEtherIp, kEtherIp6, kEtherArp}).drop(),
       Rule().within(kIpDaddr, loopback_subnet()).drop(),
       Rule().within(kIpSaddr, loopback_subnet()).drop(), Rule().set(kMark, kIngressMark)}};
  const Rule unmark = Rule().set(kMark, 0);
  Transaction out = render_gate_removal(hook);
  out.added.push_back({.id = {TableFamily::kNetdev, kIngressTable}, .chains = {in}});
  if (hook == EgressHook::kAvailable) {
    out.added.back().chains.push_back({"out", Hook{kFilter, kEgress, 0, bridge}, {unmark}});
  } else {
    // The bridge's output hook sees the same frames, and the namespace has only this one bridge.
    out.added.push_back({.id = {TableFamily::kBridge, kIngressTable},
                         .chains = {{"out", Hook{kFilter, kOutput, 0}, {unmark}}}});
  }
  return out;
}

nft::Transaction render_ingress_table(std::span<const MapElement> elements) {
  using namespace nft;
  Table table{kHostIngress};
  for (const std::string_view name : kIngressMaps)
    table.sets.emplace_back(ingress_map(name)).add_own(elements);
  add_draw_chains(table.chains);
  for (Chain& chain : published_port_hooks("draw")) table.chains.push_back(std::move(chain));
  // This runs after the mangle chains of other programs, which may overwrite the whole mark.
  const Rule follow = Rule()
                          .masked(kCtMark, kIngressMask & ~kDetourBit, kIngressMark)
                          .set_from(kMark, with_ingress_mark(kMark));
  // Tasks only answer on the ingress network. The policy table takes every TCP segment without SYN
  // for an answer, so the host must not forward those that belong to no connection.
  const Rule unasked = Rule().has(kCtState, kNew).is(kIifname, kIngressLink).drop();
  table.chains.push_back({"follow", Hook{kFilter, kPrerouting, kDstnat - 1}, {follow, unasked}});
  table.chains.push_back({"follow_own", Hook{kRoute, kOutput, kDstnat - 1}, {follow}});
  const Rule from_loopback =
      Rule().is(kOifname, kIngressLink).within(kIpSaddr, loopback_subnet()).masquerade();
  const Rule drawn = Rule().is(kOifname, kIngressLink).set(kPriority, 0);
  table.chains.push_back(
      {"postrouting", Hook{kNat, kPostrouting, kSrcnat - 3}, {drawn, from_loopback}});
  table.chains.push_back(refusing_chain());
  add_dnat_record(table);
  return Transaction::replacing(std::move(table));
}

}  // namespace shoal::vxlan
