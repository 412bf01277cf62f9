#include "worker/kernel/rule_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::Field;
using vxlan::PolicyRule;

constexpr Family kOnlyV4[] = {Family::kV4};

PolicyRule foreign_rule(uint32_t priority, uint32_t table, const std::string& from = "") {
  PolicyRule rule{.priority = priority, .target = table, .protocol = 0};
  if (!from.empty()) rule.from = *Prefix::parse(from);
  return rule;
}

PolicyRules with_defaults(PolicyRules rules) {
  rules.push_back({.priority = 0, .target = vxlan::kLocalTable});
  rules.push_back({.priority = vxlan::kMainPriority, .target = vxlan::kMainTable});
  return rules;
}

TEST(RulePlan, TheMeshPrecedesTheFirstForeignRuleOfItsFamily) {
  EXPECT_EQ(leading_priority(with_defaults({}), Family::kV4), kIngressPriority);
  const PolicyRules tailscale = with_defaults({foreign_rule(5270, 52), foreign_rule(5210, 254)});
  EXPECT_EQ(leading_priority(tailscale, Family::kV4), 5208U);
  EXPECT_EQ(leading_priority(tailscale, Family::kV6), kIngressPriority);
}

TEST(RulePlan, TwoPrioritiesStayFreeForAVpnThatStartsLater) {
  for (uint32_t priority = 0; priority < 10; ++priority) {
    const PolicyRules present = with_defaults({foreign_rule(priority, 7)});
    for (const PolicyRule& rule : plan_mesh_rules(present, kOnlyV4)) EXPECT_GE(rule.priority, 2U);
    EXPECT_EQ(find_capturing_rules(present).size(), priority < 5 ? 1U : 0U) << priority;
  }
  EXPECT_TRUE(find_capturing_rules(with_defaults({foreign_rule(1, 7, "192.0.2.1/32")})).empty());
}

// Otherwise the two planners would chase each other's rules down to priority 0.
TEST(RulePlan, APlanIsTheSameOnceItsRulesExist) {
  PolicyRule by_mark = foreign_rule(90, 102);
  by_mark.mark = 2;
  by_mark.mask = UINT32_MAX;
  const PolicyRules before = with_defaults({by_mark, foreign_rule(100, 102, "192.0.2.0/24")});
  const UplinkFacts facts{{*Ip::parse("192.0.2.1")}, {*Prefix::parse("172.18.0.0/16")}, {}, true};
  const PolicyRules mesh = plan_mesh_rules(before, kOnlyV4);
  const PolicyRules uplinks = plan_uplinks(before, facts).rules;
  ASSERT_EQ(uplinks.size(), 3U);
  EXPECT_THAT(mesh, testing::Each(testing::Truly(is_mesh_rule)));
  EXPECT_THAT(uplinks, testing::Each(testing::Truly(is_uplink_rule)));
  PolicyRules after = before;
  after.insert(after.end(), mesh.begin(), mesh.end());
  after.insert(after.end(), uplinks.begin(), uplinks.end());
  EXPECT_EQ(plan_mesh_rules(after, kOnlyV4), mesh);
  EXPECT_EQ(plan_uplinks(after, facts).rules, uplinks);
}

TEST(RulePlan, TheCopyOfAnEarlySourceRuleFollowsTheRulesForBridges) {
  const UplinkPlan plan =
      plan_uplinks(with_defaults({foreign_rule(1, 102, "192.0.2.1/32")}),
                   {{*Ip::parse("192.0.2.1")}, {*Prefix::parse("172.18.0.0/16")}});
  EXPECT_THAT(plan.rules, ElementsAre(Field(&PolicyRule::priority, kIngressPriority + 1),
                                      Field(&PolicyRule::priority, kIngressPriority + 2)));
}

TEST(RulePlan, AddressesWithTheSameRulesShareAnUplinkAndTooManyAreReported) {
  PolicyRules rules;
  UplinkFacts facts;
  for (uint32_t i = 1; i <= 16; ++i) {
    const std::string subnet = "10.1." + std::to_string(i) + ".";
    rules.push_back(foreign_rule(100, i, subnet + "0/24"));
    facts.addresses.push_back(*Ip::parse(subnet + "1"));
    facts.addresses.push_back(*Ip::parse(subnet + "2"));
  }
  const UplinkPlan plan = plan_uplinks(with_defaults(rules), facts);
  EXPECT_EQ(plan.rules.size(), 15U);
  EXPECT_EQ(plan.uplinks.size(), 30U);
  for (const auto& [address, bits] : plan.uplinks) {
    EXPECT_NE(bits, vxlan::kNoUplink);
    EXPECT_EQ(bits & ~vxlan::kUplinkMask, 0U);
  }
  EXPECT_THAT(plan.warnings, ElementsAre(Field(&HealthWarning::code, "too-many-source-routes")));
}

}  // namespace
}  // namespace shoal::worker
