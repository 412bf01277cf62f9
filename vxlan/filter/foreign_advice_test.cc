#include "vxlan/filter/foreign_advice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "vxlan/filter/foreign_walk.h"

namespace shoal::vxlan {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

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
              AllOf(HasSubstr("nft 'add rule ip filter forward oifname \"br-*\" accept'"),
                    HasSubstr("/etc/nftables.conf")));
  ForeignDrop drop = forward_drop("ip6", "filter", "FORWARD");
  EXPECT_THAT(advice_for({drop}).remedy,
              AllOf(HasSubstr("ip6tables -A FORWARD -o shoal+ -j ACCEPT"),
                    HasSubstr("netfilter-persistent save")));
  EXPECT_THAT(advice_for({drop}, true).remedy,
              AllOf(HasSubstr("ip6tables-nft -A FORWARD"), Not(HasSubstr("netfilter-persistent"))));
  drop.has_ufw = true;
  EXPECT_THAT(advice_for({drop}).remedy,
              AllOf(HasSubstr("ufw route allow in on front0"), Not(HasSubstr("route allow out")),
                    HasSubstr("-o front0 -m conntrack --ctstate DNAT -j ACCEPT"),
                    HasSubstr(" && ufw reload`")));
}

TEST(FirewallAdvice, DockersBridgesStayClosed) {
  ForeignDrop drop = forward_drop("ip", "filter", "FORWARD");
  drop.has_docker = true;
  for (const bool ufw : {false, true}) {
    drop.has_ufw = ufw;
    EXPECT_THAT(advice_for({drop}).remedy,
                AllOf(HasSubstr("iptables -A FORWARD -i shoal+ -j SHOAL-EGRESS"),
                      HasSubstr("iptables -A SHOAL-EGRESS -o docker+ -j RETURN"),
                      HasSubstr("iptables -A FORWARD -o br-+ -m conntrack"),
                      HasSubstr(ufw ? "after.init" : "netfilter-persistent"),
                      Not(HasSubstr("br-+ -j ACCEPT")), Not(HasSubstr("-I ")),
                      Not(HasSubstr("physdev")), Not(HasSubstr("ufw route"))));
  }
}

TEST(FirewallAdvice, GoesDirectlyBeforeTheRuleThatDrops) {
  ForeignDrop drop = forward_drop("ip", "filter", "FORWARD");
  drop.place = {.chain = "last", .position = 4, .handle = 9};
  EXPECT_THAT(advice_for({drop}).remedy, AllOf(HasSubstr("iptables -I last 4 -o shoal+ -j ACCEPT"),
                                               HasSubstr("override rule 4")));
  drop.family = "inet";
  EXPECT_THAT(advice_for({drop}).remedy, HasSubstr("insert rule inet filter last position 9 "));
}

TEST(FirewallAdvice, OnePacketIsNeverLetPastDockersIsolation) {
  ForeignDrop base = forward_drop("ip", "filter", "FORWARD");
  base.has_docker = true;
  FirewallQuery query{.path = FirewallQuery::Path::kForward, .link = "shoal0"};
  query.packet = {.in = "shoal0", .out = "docker0", .port = 80, .protocol = 6};
  for (const char* chain : {"", "DOCKER-ISOLATION-STAGE-1"}) {
    EXPECT_THAT(advise_on_packet(base, {.chain = chain}, query, false),
                AllOf(HasSubstr("Docker isolates"), Not(HasSubstr("ACCEPT"))));
  }
  const RulePlace own{.chain = "DOCKER-USER", .position = 2, .entry = "DOCKER-USER"};
  EXPECT_THAT(advise_on_packet(base, own, query, false),
              HasSubstr("iptables -I DOCKER-USER 2 -p tcp --dport 80 -j RETURN"));
}

TEST(FirewallAdvice, NamesTheNodesAtOtherSitesOneByOne) {
  const FirewallNeeds needs{{},
                            {.local = *Ip::parse("192.0.2.1"),
                             .peers = {*Ip::parse("192.0.2.9"), *Ip::parse("10.1.0.2")},
                             .data_path_port = 4789,
                             .routers = {*Ip::parse("203.0.113.7")}}};
  const auto remedy_for = [&](ForeignDrop drop) {
    drop.input = true;
    return advise({&drop, 1}, needs, false).value_or(HealthWarning()).remedy;
  };
  EXPECT_THAT(remedy_for(forward_drop("ip", "filter", "INPUT")),
              HasSubstr("iptables -I INPUT -s 192.0.2.0/24,10.1.0.2,203.0.113.7 -p udp"));
  EXPECT_THAT(remedy_for(forward_drop("inet", "filter", "input")),
              HasSubstr("ip saddr { 192.0.2.0/24, 10.1.0.2, 203.0.113.7 } udp dport"));
  EXPECT_THAT(remedy_for(forward_drop("inet", "firewalld", "filter_INPUT")),
              HasSubstr("source address=203.0.113.7 port port=7947 protocol=udp"));
}

TEST(FirewallAdvice, AsksOnlyForThePortsOfTransportsInUse) {
  FirewallNeeds needs{{}, {*Ip::parse("192.0.2.1"), {*Ip::parse("192.0.2.9")}, 0, 4789}};
  const auto sampled = [&needs] {
    std::vector<int> ports;
    for (const SamplePacket& packet : cluster_samples(needs.cluster, "eth0")) {
      if (packet.protocol == kSampleUdp) ports.push_back(packet.port.value_or(0));
    }
    return ports;
  };
  EXPECT_EQ(sampled(), std::vector<int>{4789});
  needs.cluster.vxlan = false;
  needs.cluster.tunnel = needs.cluster.esp = true;
  EXPECT_EQ(sampled(), (std::vector<int>{7947, 7948}));

  ForeignDrop drop = forward_drop("inet", "filter", "input");
  drop.input = true;
  drop.ports = {"7947/udp"};
  const HealthWarning warning = advise({&drop, 1}, needs, false).value_or(HealthWarning());
  EXPECT_THAT(warning.cause, HasSubstr("drops 7947/udp from other nodes, so encrypted"));
  EXPECT_THAT(warning.remedy, AllOf(HasSubstr("7947"), Not(HasSubstr("4789"))));
}

TEST(FirewallAdvice, OpensTheClusterPortsOnlyToTheNodesSubnet) {
  ForeignDrop drop = forward_drop("ip", "filter", "INPUT");
  drop.input = drop.has_ufw = true;
  EXPECT_THAT(advice_for({drop}).remedy,
              HasSubstr("ufw allow from 192.0.2.0/23 to any port 4790,7947,7948,7000 proto udp"));
  FirewallQuery query;
  query.packet = {.source = *Ip::parse("192.0.2.7"), .port = 4789, .protocol = kSampleUdp};
  EXPECT_THAT(advise_on_packet(drop, {}, query, false),
              HasSubstr("`ufw prepend allow from 192.0.2.7 to any port 4789 proto udp`"));
}

TEST(FirewallAdvice, NeverAdvisesThePackageThatRemovesUfw) {
  ForeignDrop drop = forward_drop("ip6", "filter", "FORWARD");
  drop.ufw_installed = true;
  EXPECT_THAT(advice_for({drop}).remedy, Not(HasSubstr("-persistent")));
  drop.ufw_runs = true;
  EXPECT_THAT(advice_for({drop}).remedy, AllOf(HasSubstr("ip6tables -A"), HasSubstr("after.init")));
}

TEST(FirewallAdvice, OneForwardedFlowIsAdmittedWithItsReplies) {
  FirewallQuery query{.path = FirewallQuery::Path::kForward, .link = "shoal0"};
  query.packet = {.source = *Ip::parse("172.17.0.2"),
                  .destination = *Ip::parse("192.0.2.9"),
                  .port = 80,
                  .protocol = kSampleTcp};
  EXPECT_THAT(
      advise_on_packet(forward_drop("ip", "filter", "FORWARD"), {.chain = "FORWARD", .position = 1},
                       query, false),
      HasSubstr("-j ACCEPT && iptables -I FORWARD 1 -s 192.0.2.9 -d 172.17.0.2 -p tcp --sport 80 "
                "-m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT`"));
}

TEST(FirewallAdvice, AnUnusedFamilyJoinsTheRemedyButRaisesNoWarning) {
  ForeignDrop unused = forward_drop("ip6", "filter", "FORWARD");
  unused.links.clear();
  EXPECT_EQ(advice_for({unused}).code, "");
  const HealthWarning both = advice_for({forward_drop("ip", "filter", "FORWARD"), unused});
  EXPECT_THAT(both.cause, AllOf(HasSubstr("(table ip filter)"), HasSubstr("front0")));
  EXPECT_THAT(both.remedy, HasSubstr("ip6tables -A FORWARD -i br-+ -j SHOAL-EGRESS"));
}

TEST(FirewallAdvice, ANameCannotAddShellCommands) {
  EXPECT_THAT(advice_for({forward_drop("inet", "a';b\n", "$(c)")}).remedy,
              HasSubstr("nft 'add rule inet a__b_ __c_ iifname"));
}

TEST(FirewallWalk, APacketIsDroppedOnlyIfEveryBranchDropsIt) {
  using enum foreign::Effect::Verdict;
  using enum foreign::Match;
  using enum foreign::Fate;
  std::map<std::string, std::vector<foreign::Effect>> chains = {
      {"unsure", {{kMaybe, kReturn}, {kYes, kDrop}}}, {"loop", {{kYes, kJump, "loop"}}}};
  const auto fate = [&](std::vector<foreign::Effect> base, bool policy_drops) {
    chains["base"] = std::move(base);
    const auto effects = [&](const std::string& name, const foreign::VisitEffect& visit) {
      for (const foreign::Effect& effect : chains[name]) {
        if (!visit(effect)) return;
      }
    };
    return foreign::walk(effects, "base", policy_drops);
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
