#include "vxlan/filter/host_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "vxlan/filter/nft_testing.h"

namespace shoal::vxlan {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;

nft::Table described(const HostTable& table) { return render_host_table(table).added.at(0); }

Fields address(const std::string& text, Fields before = {}) { return before.ip(*Ip::parse(text)); }

BridgeRules bridge(const std::string& name, const std::vector<std::string>& subnets = {}) {
  BridgeRules rules{.bridge = name};
  for (const std::string& subnet : subnets) rules.masquerade.push_back(*Prefix::parse(subnet));
  return rules;
}

TEST(HostTable, IsRemovedWithoutABridge) {
  const nft::Transaction transaction = render_host_table({});
  EXPECT_THAT(transaction.removed, ElementsAre(TableId{TableFamily::kInet, "shoal"}));
  EXPECT_TRUE(transaction.added.empty());
}

TEST(HostTable, IsReplacedInOneTransaction) {
  const nft::Transaction transaction = render_host_table({.bridges = {bridge("br-a")}});
  EXPECT_THAT(transaction.removed, ElementsAre(transaction.added.at(0).id));
}

TEST(HostTable, BridgesAreElementsAndTheRulesAsManyForAThousand) {
  HostTable many;
  for (int i = 0; i < 1000; ++i) many.bridges.push_back(bridge("br-" + std::to_string(i)));
  EXPECT_EQ(encoded_rules(described(many)),
            encoded_rules(described({.bridges = {bridge("br-a")}})));
  EXPECT_THAT(elements_in(described(many), "within"),
              Contains(nft::element(Fields().ifname("br-7").ifname("br-7"))));
}

TEST(HostTable, SubnetsAreMasqueradedByFamily) {
  const nft::Table table =
      described({.bridges = {bridge("br-a", {"172.18.0.1/16", "fd00::1/112"})}});
  EXPECT_THAT(elements_in(table, "masquerade4"),
              ElementsAre(nft::interval(address("172.18.0.0"), address("172.18.255.255"))));
  EXPECT_THAT(elements_in(table, "masquerade6"),
              ElementsAre(nft::interval(address("fd00::"), address("fd00::ffff"))));
}

TEST(HostTable, AnEndpointThatAsksItsOwnNetworkIsKnownByItsSource) {
  BridgeRules rules = bridge("br-a");
  rules.subnets = {*Prefix::parse("172.18.0.0/16"), *Prefix::parse("fd00::/112")};
  const nft::Table table = described({.bridges = {rules}});
  const Fields link = Fields().ifname("br-a");
  EXPECT_THAT(
      elements_in(table, "home4"),
      ElementsAre(nft::interval(address("172.18.0.0", link), address("172.18.255.255", link))));
  EXPECT_THAT(elements_in(table, "home6"),
              ElementsAre(nft::interval(address("fd00::", link), address("fd00::ffff", link))));
}

TEST(HostTable, TheGuardIsOfItsFamilyOnly) {
  using namespace nft;
  const auto guard = [](Family family) {
    return Rule().family(family).not_in({kIifname}, "bridges").not_in({kOifname}, "bridges").drop();
  };
  HostTable table{.bridges = {bridge("br-a")}};
  EXPECT_FALSE(has_rule(described(table), guard(Family::kV6)));
  table.guard_v6 = true;
  EXPECT_TRUE(has_rule(described(table), guard(Family::kV6)));
  EXPECT_FALSE(has_rule(described(table), guard(Family::kV4)));
}

TEST(HostTable, WhatIsReachedDirectlyIsWrittenOnlyWhereItIsAskedFor) {
  using namespace nft;
  HostTable table{.bridges = {bridge("br-a", {"172.18.0.0/16"})}};
  for (const Set& set : described(table).sets) {
    EXPECT_THAT(set.name,
                ::testing::Not(::testing::ContainsRegex("open|routed|unprotected|trust|source")));
  }
  const size_t plain = encoded_rules(described(table)).size();
  table.accepted = PacketMark{2, 3};
  EXPECT_EQ(encoded_rules(described(table)).size(), plain + 1);
  EXPECT_TRUE(
      has_rule(described(table), Rule().in({kOifname}, "bridges").masked(kMark, 3, 2).accept()));
  table.bridges[0].mode_v4 = GatewayMode::kRouted;
  EXPECT_TRUE(
      has_rule(described(table),
               Rule().family(Family::kV4).in({kOifname}, "routed4").protocol(kIcmp).accept()));
  const Ip to = *Ip::parse("172.18.0.2");
  table.open = {{to, 6, 85, 90}, {to, 6, 80, 86}, {to, 17, 53, 53}, {to, 6, 91, 91}};
  const auto port = [&](uint8_t protocol, uint16_t number) {
    return Fields().ip(to).protocol(protocol).port(number);
  };
  EXPECT_THAT(
      elements_in(described(table), "open4"),
      ElementsAre(interval(port(6, 80), port(6, 91)), interval(port(17, 53), port(17, 53))));
  table.bridges[0].sources = {*Ip::parse("192.0.2.1")};
  EXPECT_THAT(elements_in(described(table), "source4"),
              ElementsAre(interval(address("172.18.0.0"), address("172.18.255.255"),
                                   address("192.0.2.1"))));
}

TEST(HostTable, AnEndpointChangesOnlyItsOwnElements) {
  const auto ip = [](const char* text) { return *Ip::parse(text); };
  HostTable before{.bridges = {bridge("br-a", {"172.18.0.0/16"})}};
  before.open = {{ip("172.18.0.2"), 6, 80, 80}, {ip("172.18.0.3"), 6, 80, 80}};
  before.replies.other_subnets = {{ip("172.18.0.2"), *Prefix::parse("10.0.0.0/24")}};
  HostTable after = before;
  after.open.push_back({ip("172.18.0.3"), 6, 81, 81});
  after.replies.other_subnets.emplace(ip("172.18.0.3"), *Prefix::parse("10.0.0.0/24"));
  const auto port = [](uint16_t number) {
    return address("172.18.0.3").protocol(6).port(number).bytes();
  };
  const HostTableChange change = diff_host_tables(before, after).value_or(HostTableChange());
  EXPECT_THAT(change.removed, ElementsAre(MapElement{"open4", port(80), port(80), {}}));
  EXPECT_THAT(change.added,
              ElementsAre(MapElement{"open4", port(80), port(81), {}},
                          MapElement{"other_subnets4",
                                     address("10.0.0.0", address("172.18.0.3")).bytes(),
                                     address("10.0.0.255", address("172.18.0.3")).bytes(),
                                     {}}));

  // The first element of a set needs a rule, and so does a bridge.
  after.open.push_back({ip("fd00::3"), 6, 80, 80});
  EXPECT_FALSE(diff_host_tables(before, after));
  after = before;
  after.bridges.push_back(bridge("br-b"));
  EXPECT_FALSE(diff_host_tables(before, after));
}

}  // namespace
}  // namespace shoal::vxlan
