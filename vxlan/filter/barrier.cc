#include "vxlan/filter/barrier.h"

#include "vxlan/crypt/esp.h"

namespace shoal::vxlan {
namespace {

constexpr size_t kVniBytes = 3;
constexpr int32_t kBarrierPriority = -350;

nft::Rule to_udp_port(uint16_t port) {
  return nft::Rule().protocol(nft::kUdp).is(nft::kDport, port);
}

nft::Hook barrier_hook(nft::HookPoint point) { return {nft::kFilter, point, kBarrierPriority}; }

nft::Table with_counters(std::string_view name) {
  return {{TableFamily::kInet, name}, {std::string(kClearIn), std::string(kClearOut)}};
}

}  // namespace

nft::Table render_barrier(uint16_t port, const std::set<Vni>& vnis) {
  using namespace nft;
  Set encrypted{.name = std::string(kBarrierVnis), .key = {kVni}};
  for (const Vni vni : vnis) encrypted.elements.push_back(barrier_element(vni));
  const Rule is_clear_overlay = to_udp_port(port).not_in({kVni}, kBarrierVnis).accept();
  const Rule comes_in = to_udp_port(port).count(kClearIn).drop();
  const Rule goes_out = to_udp_port(port).in({kVni}, kBarrierVnis).count(kClearOut).drop();
  Table table = with_counters(kBarrierTable);
  table.sets = {encrypted};
  table.chains = {{"input", barrier_hook(kInput), {is_clear_overlay, comes_in}},
                  {"output", barrier_hook(kOutput), {goes_out}}};
  return table;
}

nft::Table render_esp_table() {
  using namespace nft;
  constexpr uint8_t kUnreachable = 3, kUnreachable6 = 1;  // ICMP types
  const auto drop = [](Rule rule) { return rule.count(kClearOut).drop(); };
  const Rule came_in_clear = to_udp_port(kEspPort).is(kCameByIpsec, 0).count(kClearIn).drop();
  const Rule goes_in_clear = drop(to_udp_port(kEspPort).is(kLeavesByIpsec, 0));
  const Rule of_a_user =
      drop(to_udp_port(kEspPort).outside(kSport, kEspSourcePort, kEspSecondSourcePort));
  const Rule quotes = drop(Rule()
                               .family(Family::kV4)
                               .protocol(kIcmp)
                               .is(kIcmpType, kUnreachable)
                               .is(kQuotedDport4, kEspPort));
  const Rule quotes6 = drop(Rule()
                                .family(Family::kV6)
                                .protocol(kIcmp6)
                                .is(kIcmpType, kUnreachable6)
                                .is(kQuotedDport6, kEspPort));
  const Rule passes_through = drop(to_udp_port(kEspPort));
  Table table = with_counters(kEspTable);
  table.chains = {{"input", barrier_hook(kInput), {came_in_clear}},
                  {"output", barrier_hook(kOutput), {goes_in_clear, of_a_user, quotes, quotes6}},
                  {"forward", barrier_hook(kForward), {passes_through}}};
  return table;
}

MapElement barrier_element(Vni vni) {
  return {kBarrierVnis,
          {static_cast<uint8_t>(vni.value >> 16), static_cast<uint8_t>(vni.value >> 8),
           static_cast<uint8_t>(vni.value)},
          {},
          {}};
}

std::optional<Vni> vni_of(const MapElement& element) {
  if (element.key.size() != kVniBytes) return {};
  return Vni{uint32_t{element.key[0]} << 16 | uint32_t{element.key[1]} << 8 | element.key[2]};
}

}  // namespace shoal::vxlan
