#include "vxlan/filter/foreign_advice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "vxlan/filter/foreign_walk.h"

namespace shoal::vxlan {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

ForeignDrop forward_drop(const char* family, const char* table, const char* chain) {
  return {.family = family, .table = table, .chain = chain, .links = {"front0"}};
}

HealthWarning advice_for(const std::vector<ForeignDrop>& drops, bool legacy_is_default = false) {
  const FirewallNeeds needs{
      {{"br-0123456789ab"}, {"front0"}, {"shoal_ingress", ForwardedLink::Kind::kIngress}},
      {*Ip::parse("192.0.2.1"), {*Ip::parse("192.0.3.9")}, 7000, 4790}};
  return advise(drops, needs, legacy_is_default).value_or(HealthWarning());
}

TEST(FirewallAdvice, UsesTheCommandsOfTheFirewallThatDrops) {
  EXPECT_THAT(advice_for({forward_drop("inet", "firewalld", "filter_FORWARD")}).remedy,
              HasSubstr("`firewall-cmd --permanent --zone=trusted --add-interface=shoal+ "
                        "--add-interface=br-+ --add-interface=front0 && firewall-cmd --reload`"));
  EXPECT_THAT(advice_for({forward_drop("ip", "filter", "forward")}).remedy,
              AllOf(HasSubstr("nft 'insert rule ip filter forward oifname \"br-*\" accept'"),
                    HasSubstr("/etc/nftables.conf")));
  ForeignDrop drop = forward_drop("ip6", "filter", "FORWARD");
  EXPECT_THAT(advice_for({drop}).remedy,
              AllOf(HasSubstr("ip6tables -I FORWARD -o shoal+ -j ACCEPT"),
                    HasSubstr("netfilter-persistent save")));
  EXPECT_THAT(advice_for({drop}, true).remedy,
              AllOf(HasSubstr("ip6tables-nft -I FORWARD"), Not(HasSubstr("netfilter-persistent"))));
  drop.has_ufw = true;
  EXPECT_THAT(advice_for({drop}).remedy, HasSubstr("ufw route allow in on front0"));
}

TEST(FirewallAdvice, DockersBridgesStayClosed) {
  ForeignDrop drop = forward_drop("ip", "filter", "FORWARD");
  drop.has_docker = true;
  EXPECT_THAT(advice_for({drop}).remedy,
              AllOf(HasSubstr("iptables -I DOCKER-USER -i shoal+ -j ACCEPT"),
                    HasSubstr("iptables -A FORWARD -o br-+ -m conntrack"),
                    Not(HasSubstr("-o br-+ -j ACCEPT"))));
}

TEST(FirewallAdvice, OpensTheClusterPortsOnlyToTheNodesSubnet) {
  ForeignDrop drop = forward_drop("ip", "filter", "INPUT");
  drop.input = drop.has_ufw = true;
  EXPECT_THAT(advice_for({drop}).remedy,
              HasSubstr("ufw allow from 192.0.2.0/23 to any port 4790,7947,7000 proto udp"));
}

TEST(FirewallAdvice, AnUnusedFamilyJoinsTheRemedyButRaisesNoWarning) {
  ForeignDrop unused = forward_drop("ip6", "filter", "FORWARD");
  unused.links.clear();
  EXPECT_EQ(advice_for({unused}).code, "");
  const HealthWarning both = advice_for({forward_drop("ip", "filter", "FORWARD"), unused});
  EXPECT_THAT(both.cause, AllOf(HasSubstr("(table ip filter)"), HasSubstr("front0")));
  EXPECT_THAT(both.remedy, HasSubstr("ip6tables -I FORWARD -i br-+ -j ACCEPT"));
}

TEST(FirewallAdvice, ANameCannotAddShellCommands) {
  EXPECT_THAT(advice_for({forward_drop("inet", "a';b\n", "$(c)")}).remedy,
              HasSubstr("nft 'insert rule inet a__b_ __c_ iifname"));
}

TEST(FirewallWalk, APacketIsDroppedOnlyIfEveryBranchDropsIt) {
  using enum foreign::Effect::Verdict;
  using enum foreign::Match;
  using enum foreign::Fate;
  std::map<std::string, std::vector<foreign::Effect>> chains = {
      {"unsure", {{kMaybe, kReturn}, {kYes, kDrop}}}, {"loop", {{kYes, kJump, "loop"}}}};
  const auto fate = [&](std::vector<foreign::Effect> base, bool policy_drops) {
    chains["base"] = std::move(base);
    return foreign::walk([&](const std::string& name) { return chains[name]; }, "base",
                         policy_drops);
  };
  EXPECT_EQ(fate({{kNo, kAccept}}, true), kDroppedByPolicy);
  EXPECT_EQ(fate({{kMaybe, kAccept}}, true), kMayPass);
  EXPECT_EQ(fate({{kYes, kDrop}, {kYes, kAccept}}, false), kDroppedByRule);
  EXPECT_EQ(fate({{kYes, kJump, "unsure"}}, false), kMayPass);
  EXPECT_EQ(fate({{kYes, kJump, "unsure"}, {kYes, kAccept}}, true), kMayPass);
  EXPECT_EQ(fate({{kYes, kGoto, "unsure"}, {kYes, kAccept}}, true), kDroppedByPolicy);
  EXPECT_EQ(fate({{kYes, kJump, "loop"}}, true), kMayPass);
}

}  // namespace
}  // namespace shoal::vxlan
