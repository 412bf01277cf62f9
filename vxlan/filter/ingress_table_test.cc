#include "vxlan/filter/ingress_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "vxlan/filter/client_lots.h"
#include "vxlan/filter/ingress_return.h"
#include "vxlan/filter/nft_testing.h"

namespace shoal::vxlan {
namespace {

using ::testing::ElementsAre;

std::vector<Ip> backends(uint32_t first, uint32_t count) {
  std::vector<Ip> out;
  for (uint32_t i = 0; i < count; ++i) out.push_back(Ip::v4(0x0a000000 + first + i));
  return out;
}

TEST(ClientLots, ABackendHasLotsForEachOfItsShares) {
  const auto part = [](const std::vector<Ip>& lots, const Ip& of) {
    return static_cast<double>(std::ranges::count(lots, of)) / static_cast<double>(lots.size());
  };
  const Ip one = Ip::v4(1);
  EXPECT_NEAR(part(spread_clients(std::vector{one, Ip::v4(2), one, one}), one), 0.75, 0.07);
}

TEST(ClientLots, ABackendThatLeavesMovesItsOwnClientsAlone) {
  const std::vector<Ip> ten = spread_clients(backends(1, 10));
  ASSERT_EQ(ten.size(), kClientLots);
  const Ip gone = Ip::v4(0x0a000005);
  std::vector<Ip> nine = backends(1, 10);
  std::erase(nine, gone);
  std::reverse(nine.begin(), nine.end());  // their order says nothing
  const std::vector<Ip> after = spread_clients(nine);
  for (size_t i = 0; i < ten.size(); ++i) {
    EXPECT_TRUE(ten[i] == gone ? after[i] != gone : after[i] == ten[i]) << i;
  }
  // A tenth of them, within five standard deviations.
  EXPECT_NEAR(static_cast<double>(std::count(ten.begin(), ten.end(), gone)), 102.4, 48);
  EXPECT_TRUE(spread_clients({}).empty());
}

TEST(ClientLots, ClientsAreSpread) {
  std::map<Ip, int> clients;
  for (uint64_t client = 0; client < 4000; ++client) {
    ++clients[backend_of(client, backends(1, 4))];
  }
  ASSERT_EQ(clients.size(), 4U);
  for (const auto& [backend, count] : clients) EXPECT_NEAR(count, 1000, 137) << backend.str();
}

TEST(ClientLots, TheTableDrawsThemByTheClientsAddress) {
  IngressLead lead{6, 8080, 80, spread_clients(backends(1, 2)), true};
  using namespace nft;
  const Table table = render_ingress_table(elements_of(lead)).added.at(0);
  constexpr uint32_t kAmong1024ByClient = 0x53100400;
  EXPECT_THAT(elements_in(table, "size4"), ElementsAre(element(Fields().protocol(6).port(8080),
                                                               Fields().mark(kAmong1024ByClient))));
  const Chain& draw = *std::ranges::find(table.chains, "draw", &Chain::name);
  EXPECT_THAT(std::get<Dispatch>(draw.rules.back().steps().back()).chains,
              ::testing::Contains(::testing::Pair(kAmong1024ByClient, "client1024")));
  EXPECT_TRUE(
      has_rule(table, Rule().set_from(kPriority, Hashed{kIp6Saddr, 1024, 0x53, kIngressMark})));
}

TEST(IngressTable, ABackendIsOneElementAndRulesAreAsManyForAThousand) {
  const auto elements = elements_of({6, 8080, 80, backends(1, 3)});
  ASSERT_EQ(elements.size(), 4U);
  EXPECT_EQ(elements[2].key, Fields().protocol(6).port(8080).mark(0x53000001).bytes());
  EXPECT_EQ(elements[2].value, (Bytes{10, 0, 0, 2, 0, 80, 0, 0}));
  const nft::Table table = render_ingress_table(elements).added.at(0);
  constexpr uint32_t kAmongThree = 0x53000003;
  EXPECT_THAT(elements_in(table, "size4"), ElementsAre(nft::element(Fields().protocol(6).port(8080),
                                                                    Fields().mark(kAmongThree))));
  EXPECT_EQ(encoded_rules(table), encoded_rules(render_ingress_table({}).added.at(0)));
}

TEST(IngressTable, TheHostsOwnConnectionsGetSegmentsThatFitEveryTransport) {
  nft::Rule rule;
  rule.is(nft::kIifname, kIngressLink).is_not(nft::kIpDaddr, Ip::v4(0x7f000001)).clamp_mss(1100);
  EXPECT_TRUE(nft::has_rule(render_ingress_table({}).added.at(0), rule));
}

TEST(IngressReturn, AGateIsNumberedByItsAddress) {
  const IngressGate gate{Ip::v4(0x0a010203), Mac({2, 0, 0, 0, 0, 7})};
  const Fields mac = Fields().mac(gate.mac);
  const Fields mark = Fields().mark(kIngressMark | 0x010203);
  EXPECT_THAT(arrival_elements(gate),
              ElementsAre(MapElement::make("gates", mac, mark),
                          MapElement::make("zones", mac, Fields().zone(0x0203))));
  EXPECT_EQ(departure_element(gate), MapElement::make("macs", mark, mac));
}

// Returns the base chains as "FAMILY TABLE CHAIN", with the device if they have one.
std::vector<std::string> hooks_of(const nft::Transaction& transaction) {
  std::vector<std::string> out;
  for (const nft::Table& table : transaction.added) {
    for (const nft::Chain& chain : table.chains) {
      if (!chain.hook) continue;
      const std::string& device = chain.hook->device;
      out.push_back(table.id.str() + " " + chain.name + (device.empty() ? "" : " " + device));
    }
  }
  return out;
}

const ReturnTables kOnlyV4{"eth1", Ip::v4(0x0a000005), {}};

TEST(IngressReturn, OnlyFamiliesThatTheTaskHasAreNamed) {
  using namespace nft;
  const Table heard = render_return_tables(kOnlyV4, {}, true, EgressHook::kAvailable).added.back();
  const Rule source = Rule()
                          .one_of(kL4proto, {kUdp, kSctp})
                          .in({kIpDaddr, kL4proto, kDport, kSport}, "heard4")
                          .set(kIpSaddr, Ip::v4(0x0a000005));
  EXPECT_EQ(encoded_rules({.chains = {heard.chains.back()}}),
            (std::vector{encoded(Rule().protocol(kTcp).accept()), encoded(source)}));
}

TEST(IngressReturn, WhatOnlyDatagramsNeedIsLeftOutWithoutThem) {
  EXPECT_THAT(hooks_of(render_return_tables(kOnlyV4, {}, false, EgressHook::kAvailable)),
              ElementsAre("inet shoal-ingress unalias", "inet shoal-ingress arrive",
                          "inet shoal-ingress admit", "inet shoal-ingress back",
                          "netdev shoal-ingress out eth1"));
  EXPECT_EQ(hooks_of(render_return_tables(kOnlyV4, {}, true, EgressHook::kAvailable)).size(), 7U);
}

TEST(IngressReturn, OmitsTheNetdevTableWithoutTheEgressHook) {
  const std::vector<IngressGate> gates = {{Ip::v4(0x0a000002), Mac({2, 0, 0, 0, 0, 7})}};
  const nft::Transaction fallback =
      render_return_tables(kOnlyV4, gates, true, EgressHook::kMissing);
  ASSERT_EQ(fallback.added.size(), 2U);
  EXPECT_EQ(fallback.added[1].id.str(), "inet shoal-heard");
  EXPECT_THAT(
      elements_in(fallback.added[0], "gates"),
      ElementsAre(nft::element(Fields().mac(gates[0].mac), Fields().mark(gate_mark(gates[0])))));
}

TEST(IngressReturn, EachGateHasItsOwnNextHop) {
  const IngressGate gate{Ip::v4(0x0a010203), Mac({2, 0, 0, 0, 0, 7})};
  EXPECT_EQ(gate_mark(gate), 0x53010203U);
  EXPECT_EQ(gate_next_hop(gate, Family::kV4), gate.address);
  EXPECT_EQ(gate_next_hop(gate, Family::kV6), *Ip::parse("fe80::5301:203"));
  const IngressGate only_v6{*Ip::parse("fd00::53"), gate.mac};
  EXPECT_EQ(gate_next_hop(only_v6, Family::kV4), std::nullopt);
  EXPECT_NE(gate_next_hop(only_v6, Family::kV6), return_via(Family::kV6));
}

TEST(IngressTable, ClearsTheMarkInTheBridgeFamilyWithoutTheEgressHook) {
  const nft::Transaction fallback = render_gate_table(EgressHook::kMissing);
  EXPECT_THAT(hooks_of(fallback),
              ElementsAre("netdev shoal-ingress in br0", "bridge shoal-ingress out"));
  EXPECT_TRUE(has_rule(fallback.added.at(1), nft::Rule().set(nft::kMark, 0)));
  EXPECT_THAT(render_gate_removal(EgressHook::kMissing).removed,
              ::testing::Contains(fallback.added[1].id));
  // A kernel that has the hook does not need the bridge family.
  const nft::Transaction usual = render_gate_table(EgressHook::kAvailable);
  EXPECT_THAT(hooks_of(usual),
              ElementsAre("netdev shoal-ingress in br0", "netdev shoal-ingress out br0"));
  EXPECT_EQ(usual.removed.size(), 1U);
}

}  // namespace
}  // namespace shoal::vxlan
