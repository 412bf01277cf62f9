// Encrypted overlays that the kernel's ESP carries, by the production data plane. What a kernel
// without ESP can show is that nothing passes: Esp*; the rest, EspTraffic*, tests/vm runs too.
#include "vxlan/crypt/esp.h"

#include <algorithm>
#include <set>

#include "tests/netns/intruder.h"
#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "worker/kernel/probe.h"

namespace shoal::testing {
namespace {

constexpr std::chrono::milliseconds kQuick{300};
const std::string kMarker = "there and back";  // what udp_echo() sends

bool has_esp() {
  static const bool has = [] {
    for (const auto& missing : worker::probe_features()) {
      if (missing.name == "esp") return false;
    }
    return true;
  }();
  return has;
}

// Endpoint e1 on the first host and e2 on the second.
class EspTest : public ::testing::TestWithParam<Family> {
 protected:
  void make() {
    topology_.emplace(lab_, GetParam());
    network_ = topology_->add_network(1, {"10.0.1.0/24", "fd01::/64"});
    topology_->networks[0].encrypted = topology_->networks[0].esp = true;
    topology_->add_endpoint(1, 1, network_, {"10.0.1.1/24", "fd01::1/64"});
    topology_->add_endpoint(2, 2, network_, {"10.0.1.2/24", "fd01::2/64"});
    for (const int host : {1, 2}) start(host);
  }
  // Its problems are not looked at: one is that a kernel without ESP takes no keys.
  void start(int host) {
    const auto result = set_state(lab_.start(host), topology_->state_of(host));
    for (const auto& [id, error] : result.endpoint_errors) ADD_FAILURE() << error.message;
  }
  bool reaches(const std::string& target) { return ping(lab_.space("e1"), ip(target), 84, kQuick); }
  bool connected() {
    return eventually([&] { return reaches("10.0.1.2") && reaches("fd01::2"); });
  }
  // Whether e2 hears what somebody on the underlay says to it in clear.
  bool hears_an_intruder() {
    Intruder intruder(lab_.space("h3"), topology_->vtep(3));
    Ear ear(lab_.space("e2"), ip("10.0.1.2"), 9);
    intruder.send(topology_->vtep(2), topology_->networks[0].vni,
                  datagram_frame(Mac({2, 0, 0, 0, 0, 2}), ip("10.0.1.2"), 9, "in clear"),
                  vxlan::kEspPort);
    return !ear.hear(200).empty();
  }
  // Whether what e1 sends leaves its host in clear.
  bool leaks() {
    Wiretap wiretap(lab_.space("fabric"));
    (void)udp_echo(lab_.space("e1"), lab_.space("e2"), ip("10.0.1.2"), 9, 9);
    return wiretap.listen(kMarker).marked > 0;
  }
  std::string xfrm(int host) {
    return lab_.in(lab_.host_name(host), "ip xfrm state") +
           lab_.in(lab_.host_name(host), "ip xfrm policy");
  }

  Lab lab_{3};  // nothing of ours is on the third host
  std::optional<Topology> topology_;
  NetworkId network_;
};

TEST_P(EspTest, PoliciesAndRulesEachKeepItFromBeingSpokenInClear) {
  make();
  EXPECT_FALSE(hears_an_intruder());
  EXPECT_FALSE(leaks());
  // Nobody repairs any more.
  lab_.stop(1);
  lab_.stop(2);
  for (const std::string host : {"h1", "h2"}) {
    lab_.in(host, "ip xfrm state flush");
    lab_.in(host, "nft delete table inet shoal-esp");
  }
  EXPECT_FALSE(hears_an_intruder()) << "without rules";
  EXPECT_FALSE(leaks()) << "without rules";
  // Both gone: the test can tell.
  for (const std::string host : {"h1", "h2"}) lab_.in(host, "ip xfrm policy flush");
  EXPECT_TRUE(hears_an_intruder());
  EXPECT_TRUE(leaks());
}

TEST_P(EspTest, RulesAloneLetNothingInOrOutOrThrough) {
  make();
  for (const int host : {1, 2}) {
    lab_.stop(host);
    lab_.in(lab_.host_name(host), "ip xfrm policy flush");
  }
  EXPECT_FALSE(hears_an_intruder());
  EXPECT_FALSE(leaks());
  lab_.in("h2", "nft delete table inet shoal-esp");
  lab_.in("h1", "sysctl net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1");
  lab_.in("h3", "ip route add " + topology_->vtep(2).str() + " via " + topology_->vtep(1).str());
  EXPECT_FALSE(hears_an_intruder()) << "by way of the first host";
  lab_.in("h1", "nft delete table inet shoal-esp");
  EXPECT_TRUE(eventually([&] { return hears_an_intruder(); })) << "the test can tell";
}

// The kernel chooses the source port by a hash of the flow.
TEST_P(EspTest, NoFlowOfAnEndpointIsTakenForAUsers) {
  make();
  for (const int host : {1, 2}) {
    lab_.stop(host);
    // In clear, which every kernel can; the rule about source ports stays.
    lab_.in(lab_.host_name(host),
            "sh -c 'ip xfrm policy flush; { echo delete table inet shoal-esp; "
            "nft list table inet shoal-esp | grep -v ipsec; } | nft -f -'");
  }
  EXPECT_NE(lab_.in("h1", "nft list table inet shoal-esp").find("sport"), std::string::npos);
  for (uint16_t port = 1000; port < 1032; ++port) {
    ASSERT_TRUE(udp_echo(lab_.space("e1"), lab_.space("e2"), ip("10.0.1.2"), port, port)) << port;
  }
}

TEST_P(EspTest, ItIsRefusedWhileAnotherHasThePortThatIsBelieved) {
  make();
  for (const uint16_t port : {vxlan::kEspSourcePort, vxlan::kEspSecondSourcePort}) {
    vxlan::UniqueFd user = open_socket(lab_.space("h1"), topology_->vtep(2), SOCK_DGRAM, 0);
    SocketAddress own = to_sockaddr(topology_->vtep(1), port);
    EXPECT_NE(bind(user.get(), own.get(), own.size), 0);
    lab_.stop(1);
    ASSERT_EQ(bind(user.get(), own.get(), own.size), 0);
    const auto errors = set_state(lab_.start(1), topology_->state_of(1)).endpoint_errors;
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_NE(errors.begin()->second.message.find(":" + std::to_string(port) + "/udp"),
              std::string::npos);
    lab_.stop(1);
    user = vxlan::UniqueFd();
    start(1);
  }
}

TEST_P(EspTest, WhatIsTakenAwayIsPutBackAndTheOtherKeepsItMeanwhile) {
  make();
  const auto rules = [&] { return lab_.in("h2", "nft -s list table inet shoal-esp"); };
  const auto policies = [&] { return lab_.in("h2", "ip xfrm policy"); };
  const std::string all_rules = rules();
  const std::string all_policies = policies();
  EXPECT_NE(all_policies.find("dport 7948"), std::string::npos);
  lab_.in("h2", "ip xfrm policy flush");
  EXPECT_FALSE(hears_an_intruder());
  EXPECT_TRUE(eventually([&] { return policies() == all_policies; }));
  lab_.in("h2", "nft flush chain inet shoal-esp input");
  EXPECT_FALSE(hears_an_intruder());
  EXPECT_TRUE(eventually([&] { return rules() == all_rules; }));
}

TEST_P(EspTest, NothingIsLeftOfItAndNothingOfOthersIsTouched) {
  const std::string addresses =
      GetParam() == Family::kV4 ? "src 10.9.0.0/16 dst 10.8.0.0/16" : "src fd09::/64 dst fd08::/64";
  lab_.in("h1", "ip xfrm policy add " + addresses + " dir out action block");
  const std::string before = lab_.picture("h1") + xfrm(1);
  make();
  EXPECT_NE(lab_.picture("h1") + xfrm(1), before);
  worker::WorkerState nothing;
  nothing.complete = true;
  lab_.stop(1);
  EXPECT_TRUE(set_state(lab_.start(1), nothing).problems.empty());
  EXPECT_EQ(lab_.picture("h1") + xfrm(1), before);
}

TEST_P(EspTest, RulesThatLeadClearPacketsPastItAreAlarmed) {
  make();
  lab_.stop(1);
  lab_.in("h1",
          "nft 'table inet bypass { chain output { type filter hook output priority -400; "
          "udp dport 7948 udp dport set 7000; }; }'");
  const auto problems = set_state(lab_.start(1), topology_->state_of(1)).problems;
  EXPECT_TRUE(std::any_of(problems.begin(), problems.end(), [](const Error& problem) {
    return problem.message.find("not safe") != std::string::npos;
  }));
}

TEST_P(EspTest, ItsPortCannotBeThatOfOverlaysInClear) {
  make();
  worker::WorkerState state = topology_->state_of(1);
  state.data_path_port = vxlan::kEspPort;
  lab_.stop(1);
  const auto errors = set_state(lab_.start(1), state).endpoint_errors;
  ASSERT_EQ(errors.size(), 1U);
  EXPECT_NE(errors.begin()->second.message.find("use -o encryption=tunnel"), std::string::npos);
}

class EspTraffic : public EspTest {
 protected:
  void SetUp() override {
    if (!has_esp()) GTEST_SKIP() << "the kernel has no ESP: tests/vm runs this";
  }
};

TEST_P(EspTraffic, IsOfEveryKindAndNothingOfItIsSeenInClear) {
  Wiretap wiretap(lab_.space("fabric"));
  make();
  ASSERT_TRUE(connected()) << xfrm(1) << xfrm(2);
  const auto& e1 = lab_.space("e1");
  const auto& e2 = lab_.space("e2");
  const size_t mtu = vxlan::esp_mtu(1500, GetParam());
  for (const std::string target : {"10.0.1.2", "fd01::2"}) {
    EXPECT_TRUE(ping(e1, ip(target), mtu)) << target;
    EXPECT_FALSE(ping(e1, ip(target), mtu + 1, kQuick)) << target;
    EXPECT_TRUE(udp_echo(e1, e2, ip(target), 9, 9)) << target;
    EXPECT_TRUE(TcpFlow(e1, e2, ip(target)).carry(4U << 20)) << target;
  }
  const Wiretap::Heard heard = wiretap.listen(kMarker);
  EXPECT_GT(heard.packets, 100U);
  EXPECT_EQ(heard.marked, 0U);
  EXPECT_FALSE(hears_an_intruder());
}

TEST_P(EspTraffic, NothingIsSealedForAUserOfTheHost) {
  make();
  ASSERT_TRUE(connected());
  lab_.stop(1);
  lab_.in_overlay(1, network_, "ip link del vxlan0");  // its port is anybody's now
  const auto is_heard = [&] {
    Ear ear(lab_.space("e2"), ip("10.0.1.2"), 9);
    const Bytes packet =
        vxlan_packet(topology_->networks[0].vni,
                     datagram_frame(Mac({2, 0, 0, 0, 0, 2}), ip("10.0.1.2"), 9, "forged"));
    const vxlan::UniqueFd user = open_socket(lab_.space("h1"), topology_->vtep(2), SOCK_DGRAM, 0);
    SocketAddress own = to_sockaddr(topology_->vtep(1), vxlan::kEspPort);
    EXPECT_TRUE(eventually([&] { return bind(user.get(), own.get(), own.size) == 0; }));
    SocketAddress to = to_sockaddr(topology_->vtep(2), vxlan::kEspPort);
    (void)sendto(user.get(), packet.data(), packet.size(), 0, to.get(), to.size);
    return !ear.hear(500).empty();
  };
  EXPECT_FALSE(is_heard());
  lab_.in("h1", "nft delete table inet shoal-esp");
  EXPECT_TRUE(eventually(is_heard)) << "the test can tell";
}

TEST_P(EspTraffic, AConnectionOutlivesNewKeys) {
  lab_.set_rekey(std::chrono::seconds(4));
  make();
  ASSERT_TRUE(connected());
  TcpFlow flow(lab_.space("e1"), lab_.space("e2"), ip("10.0.1.2"));
  const auto keys = [&] {
    return lab_.in("h1", "sh -c 'ip xfrm state | grep -o \"spi 0x[0-9a-f]*\"'");
  };
  std::set<std::string> seen;
  EXPECT_TRUE(eventually(
      [&] {
        EXPECT_TRUE(flow.carry(100'000));
        seen.insert(keys());
        return seen.size() > 10;
      },
      std::chrono::seconds(60)));
  EXPECT_FALSE(leaks());
}

TEST_P(EspTraffic, KeysAreRenewedWithoutTheDaemonUntilTheHoldTimeEnds) {
  lab_.set_rekey(std::chrono::seconds(4));
  lab_.set_hold(std::chrono::seconds(30));
  make();
  ASSERT_TRUE(connected());
  TcpFlow flow(lab_.space("e1"), lab_.space("e2"), ip("10.0.1.2"));
  lab_.stop_daemon(1);
  // Keys last six seconds.
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(15);
  while (std::chrono::steady_clock::now() < end) ASSERT_TRUE(flow.carry(100'000));
  EXPECT_TRUE(eventually([&] { return !reaches("10.0.1.2"); }, std::chrono::seconds(60)));
  EXPECT_TRUE(eventually([&] { return lab_.in("h1", "ip xfrm state").empty(); }));
  EXPECT_FALSE(leaks());
}

TEST_P(EspTraffic, AConnectionOutlivesADaemonsEndAndTheLossOfAllKeys) {
  make();
  ASSERT_TRUE(connected());
  TcpFlow flow(lab_.space("e1"), lab_.space("e2"), ip("10.0.1.2"));
  lab_.stop(1);
  EXPECT_TRUE(flow.carry(1U << 20)) << "by the kernel alone";
  start(1);
  EXPECT_TRUE(flow.carry(1U << 20));
  lab_.in("h1", "ip xfrm state flush");
  EXPECT_TRUE(connected());
  EXPECT_TRUE(flow.carry(1U << 20));
  EXPECT_FALSE(leaks());
}

TEST_P(EspTraffic, WhatArrivesForNobodyIsNotQuotedInClear) {
  make();
  ASSERT_TRUE(connected());
  // The answers to the other host's tunnel probes would use up the rate limit for ICMP errors.
  lab_.in("h2", "sysctl -qw net.ipv4.icmp_ratelimit=0 net.ipv6.icmp.ratelimit=0");
  lab_.stop(2);
  lab_.in_overlay(2, network_, "ip link del vxlan0");
  EXPECT_FALSE(leaks());
  lab_.in("h2", "nft delete table inet shoal-esp");
  EXPECT_TRUE(leaks()) << "the kernel quotes no packets that IPsec opened: these rules can go";
}

TEST_P(EspTraffic, ANodeThatIsRemovedHasNoKeysAtOnce) {
  make();
  ASSERT_TRUE(connected());
  lab_.stop(1);
  // Also those that an earlier process had agreed on.
  worker::WorkerState state = topology_->state_of(1);
  state.tunnel_hosts.erase_if([&](const auto& host) { return host.vtep == topology_->vtep(2); });
  set_state(lab_.start(1), state);
  EXPECT_EQ(lab_.in("h1", "ip xfrm state"), "");
  EXPECT_FALSE(reaches("10.0.1.2"));
}

class EspFirewall : public EspTraffic {};

TEST_P(EspFirewall, IsNamedWhenItDropsEspAndNothingElse) {
  for (const std::string host : {"h1", "h2"}) {
    lab_.in(host,
            "nft 'table inet firewall { chain input { type filter hook input priority -400; "
            "meta l4proto esp drop; }; }'");
  }
  make();
  worker::DataPlane& plane = lab_.start(1);
  EXPECT_TRUE(eventually(
      [&] {
        const auto problems = set_state(plane, topology_->state_of(1)).problems;
        return std::any_of(problems.begin(), problems.end(), [](const Error& problem) {
          return problem.message.find("allow IP protocol 50") != std::string::npos;
        });
      },
      std::chrono::seconds(60)));
  EXPECT_FALSE(reaches("10.0.1.2"));
}

std::string name_of(const ::testing::TestParamInfo<Family>& info) {
  return info.param == Family::kV4 ? "V4Underlay" : "V6Underlay";
}
INSTANTIATE_TEST_SUITE_P(Underlay, EspTest, ::testing::Values(Family::kV4, Family::kV6), name_of);
INSTANTIATE_TEST_SUITE_P(Underlay, EspTraffic, ::testing::Values(Family::kV4, Family::kV6),
                         name_of);
INSTANTIATE_TEST_SUITE_P(Underlay, EspFirewall, ::testing::Values(Family::kV4), name_of);

}  // namespace
}  // namespace shoal::testing
