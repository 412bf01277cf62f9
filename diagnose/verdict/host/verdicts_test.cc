#include "diagnose/verdict/host/verdicts.h"

#include <gtest/gtest.h>

#include "diagnose/verdict/host/manager_verdict.h"

namespace shoal::diagnose::host_check {
namespace {

using namespace std::chrono_literals;
using Codes = std::vector<std::string>;

constexpr uint64_t kGiB = uint64_t{1} << 30;

Codes codes(const Outcome& outcome) {
  Codes out;
  for (const diagnose::Finding& finding : outcome.findings) {
    out.push_back(diagnose::Finding::Severity_Name(finding.severity()) + " " + finding.code());
  }
  return out;
}

Prefix prefix(const char* text) { return *Prefix::parse(text); }

TEST(HostVerdicts, AMissingOptionalFeatureMattersOnlyWhenItIsUsed) {
  EXPECT_EQ(codes(judge_kernel("h", "6.1", {"esp", "sctp"}, {})), Codes{});
  EXPECT_EQ(codes(judge_kernel("h", "6.1", {"sctp"}, {"safe"})), Codes{});
  EXPECT_EQ(codes(judge_kernel("h", "6.1", {"esp"}, {"safe"})),
            Codes{"WARNING kernel-feature-missing"});
}

TEST(HostVerdicts, ContainerdIsRequiredOnlyWhereSomethingSuggestsIt) {
  EXPECT_EQ(codes(judge_runtime("h", {})), Codes{"NOTE containerd-unreachable"});
  EXPECT_EQ(codes(judge_runtime("h", {.expected = "x"})), Codes{"ERROR containerd-unreachable"});
  EXPECT_EQ(codes(judge_runtime("h", {.hangs = true})), Codes{"ERROR containerd-unreachable"});
  EXPECT_EQ(judge_runtime("h", {.version = "1.6.20"}).detail, "containerd 1.6.20");
}

TEST(HostVerdicts, ADiskIsLowByBothItsShareAndItsSize) {
  const auto judge = [](uint64_t bytes, uint64_t free, uint64_t inodes = 0, uint64_t left = 0) {
    const DiskFacts disk{"the state directory", "/x", 1, bytes, free, inodes, left};
    return codes(judge_disks("h", {disk, disk}));
  };
  EXPECT_EQ(judge(4000 * kGiB, 20 * kGiB), Codes{});
  EXPECT_EQ(judge(2 * kGiB, kGiB), Codes{});
  EXPECT_EQ(judge(100 * kGiB, kGiB), Codes{"WARNING disk-full"});
  EXPECT_EQ(judge(100 * kGiB, 4096), Codes{"ERROR disk-full"});
  EXPECT_EQ(judge(100 * kGiB, 50 * kGiB, 1'000'000, 1000), Codes{"WARNING disk-full"});
  EXPECT_EQ(judge(100 * kGiB, 50 * kGiB, 1'000'000, 0), Codes{"ERROR disk-full"});
  const DiskFacts small{"the state directory", "/x", 1, 4 << 20, 3 << 20, 400, 0};
  EXPECT_TRUE(judge_disks("h", {small}).findings.at(0).summary().ends_with("out of inodes."));
}

TEST(HostVerdicts, RenewalIsOverdueInTheLastTenthOfTheValidity) {
  const WallTime start{};
  EXPECT_EQ(codes(judge_renewal("h", start, start + 100h, start + 85h)), Codes{});
  EXPECT_EQ(codes(judge_renewal("h", start, start + 100h, start + 95h)),
            Codes{"WARNING certificate-expiring"});
  EXPECT_EQ(codes(judge_clock("h", start, false)), Codes{"NOTE clock-skew"});
}

TEST(HostVerdicts, OnlyARealOverlapIsAWarning) {
  const Ip gateway = Ip::v4(0xc0000201);
  const auto judge = [](HostRoute route, bool overlay) {
    return codes(judge_routes("h", {{std::move(route)}, {{"n", prefix("10.5.0.0/24"), overlay}}}));
  };
  const Codes warning = {"WARNING route-overlap"};
  EXPECT_EQ(judge({prefix("10.6.0.0/24"), "eth0"}, true), Codes{});
  EXPECT_EQ(judge({prefix("0.0.0.0/1"), "tun0"}, true), Codes{});
  EXPECT_EQ(judge({prefix("10.5.0.0/24"), "br-1", {}, true}, false), Codes{});
  EXPECT_EQ(judge({prefix("10.5.0.0/24"), "br-1", {}, true}, true), warning);
  EXPECT_EQ(judge({prefix("10.5.0.0/24"), "br-1", gateway, true}, true), Codes{});
  EXPECT_EQ(judge({prefix("10.5.0.128/25"), "eth0", gateway}, false), warning);
  EXPECT_EQ(judge({prefix("10.0.0.0/8"), "eth0", gateway}, false), Codes{"NOTE route-overlap"});
}

TEST(HostVerdicts, ASubnetThatHidesANeededAddressIsAWarning) {
  const Ip server = *Ip::parse("10.5.0.53");
  RouteFacts facts{.routes = {{prefix("0.0.0.0/0"), "eth0", Ip::v4(0xc0000201)},
                              {prefix("10.0.0.0/8"), "tun0"},
                              {prefix("10.5.0.0/24"), "br-1", {}, true}},
                   .subnets = {{"n", prefix("10.5.0.0/24")}},
                   .needed = {{server, "a name server"}}};
  const Outcome hidden = judge_routes("h", facts);
  ASSERT_EQ(codes(hidden), Codes{"WARNING route-overlap"});
  EXPECT_NE(hidden.findings[0].remedy().find("`ip route add 10.5.0.53 dev tun0`"),
            std::string::npos);
  facts.subnets[0].taken = {server};
  EXPECT_TRUE(judge_routes("h", facts).findings.at(0).remedy().starts_with("To end the overlap"));
  facts.needed[0].address = *Ip::parse("10.6.0.53");
  facts.routes[1].gateway = Ip::v4(0xc0000202);
  EXPECT_EQ(codes(judge_routes("h", facts)), Codes{"NOTE route-overlap"});
}

TEST(HostVerdicts, APoolIsAProblemOnlyWhenRoutesCoverAllOfIt) {
  RouteFacts facts{.routes = {{prefix("10.128.0.0/9"), "eth0"}},
                   .overlay_pool = prefix("10.0.0.0/8")};
  EXPECT_EQ(codes(judge_routes("h", facts)), Codes{"NOTE route-overlap"});
  facts.routes.push_back({prefix("10.0.0.0/9"), "eth1"});
  EXPECT_EQ(codes(judge_routes("h", facts)), Codes{"WARNING route-overlap"});
  facts.overlay_pool.reset();
  facts.local_pools = {prefix("10.1.0.0/16"), prefix("172.17.0.0/16")};
  EXPECT_EQ(codes(judge_routes("h", facts)), Codes{});
  facts.local_pools.pop_back();
  EXPECT_EQ(codes(judge_routes("h", facts)), Codes{"WARNING route-overlap"});
}

TEST(HostVerdicts, TheSeverityOfDeadUpstreams) {
  const UpstreamFacts alive{"a", true};
  const UpstreamFacts dead{"b"};
  const UpstreamFacts unrouted{"c", false, true};
  const auto judge = [](const std::vector<UpstreamFacts>& upstreams, bool default_route) {
    return codes(judge_upstreams("h", upstreams, "/etc/resolv.conf", default_route));
  };
  EXPECT_EQ(judge({}, false), Codes{});
  EXPECT_EQ(judge({alive}, true), Codes{});
  EXPECT_EQ(judge({dead}, false), Codes{"ERROR dns-upstream-dead"});
  EXPECT_EQ(judge({alive, dead}, true), Codes{"WARNING dns-upstream-dead"});
  EXPECT_EQ(judge({unrouted}, false), Codes{"NOTE dns-upstream-dead"});
  EXPECT_EQ(judge({unrouted}, true), Codes{"ERROR dns-upstream-dead"});
  EXPECT_EQ(judge({alive, unrouted}, true), Codes{"NOTE dns-upstream-dead"});
}

TEST(HostVerdicts, DockerInSwarmModeIsOneFinding) {
  const Outcome outcome =
      judge_ports("h", {{"2377/tcp", "dockerd (pid 7)"}, {"7946/udp", "dockerd (pid 7)"}}, false);
  ASSERT_EQ(codes(outcome), Codes{"ERROR port-in-use"});
  EXPECT_NE(outcome.findings[0].remedy().find("docker swarm leave"), std::string::npos);
  EXPECT_EQ(codes(judge_ports("h", {{"2377/tcp", "x (pid 7)", false}}, true)),
            Codes{"NOTE port-in-use"});
}

TEST(HostVerdicts, AnInterfaceNameIsQuotedInACommand) {
  const Outcome outcome = judge_forwarding("h", {true, true, {"net/ipv4/conf/a;b/forwarding"}});
  EXPECT_NE(outcome.findings.at(0).remedy().find("-w 'net/ipv4/conf/a;b/forwarding=1'`"),
            std::string::npos);
}

TEST(ManagerVerdict, Arguments) {
  for (const char* good : {"10.0.0.1", "10.0.0.1:7", "fd00::1", "[fd00::1]:7", "m-1.a", "m:7"}) {
    EXPECT_TRUE(check_manager_arguments({good}).ok()) << good;
  }
  for (const char* bad : {"", ":7", "m:", "m:0", "m:65536", "m:7:7", "a b", "-m", "2377", "10.1",
                          "0.0.0.0", "224.0.0.1", "10.0.0.1:0", "http://m"}) {
    EXPECT_FALSE(check_manager_arguments({bad}).ok()) << bad;
  }
  EXPECT_FALSE(check_manager_arguments(std::vector<std::string>(kMaxManagers + 1, "m")).ok());
}

class ManagerVerdictTest : public testing::Test {
 protected:
  Codes problems() const {
    Codes out = codes(judge_manager("h", facts_, false));
    std::erase(out, "NOTE check-incomplete");
    return out;
  }

  ManagerFacts facts_{.name = "m",
                      .address = {Ip::v4(0xc0000201), 2377},
                      .cluster = {2377, true, Reaction::kAccepted},
                      .gossip = {7946, true, Reaction::kAccepted},
                      .udp = {{7946}, {4789, false, Reaction::kPortUnreachable}},
                      .echo = {1500, 1500},
                      .offset = 1ms};
};

TEST_F(ManagerVerdictTest, AClosedPortIsBlockedOnlyIfItMustBeOpen) {
  EXPECT_EQ(problems(), Codes{});
  facts_.udp[0].reaction = Reaction::kPortUnreachable;
  EXPECT_EQ(problems(), Codes{"ERROR port-blocked"});
  facts_.gossip.reaction = Reaction::kReset;  // The manager may use another gossip port.
  EXPECT_EQ(problems(), Codes{});
}

TEST_F(ManagerVerdictTest, AHostThatIsDownIsNoBlockedPort) {
  facts_.cluster.reaction = facts_.gossip.reaction = Reaction::kSilence;
  EXPECT_EQ(problems(), Codes(2, "ERROR port-blocked"));
  facts_.echo = {};
  EXPECT_EQ(problems(), Codes{"ERROR port-blocked"});
  facts_.neighbor_unresolved = true;
  EXPECT_EQ(problems(), Codes{"ERROR manager-unreachable"});
}

TEST_F(ManagerVerdictTest, ABlackHoleNeedsRepeatedEvidence) {
  facts_.echo = {1500, 84, 1};
  EXPECT_EQ(problems(), Codes{});
  facts_.handshake_error = deadline_exceeded("timed out");
  EXPECT_EQ(problems(), Codes{"ERROR manager-unreachable"});
  facts_.echo = {1500, 1300, 6};
  EXPECT_EQ(problems(), Codes{"ERROR mtu-black-hole"});
}

TEST_F(ManagerVerdictTest, SkewMustExceedTheErrorOfItsMeasurement) {
  facts_.offset = -5500ms;
  facts_.offset_error = 900ms;
  EXPECT_EQ(problems(), Codes{});
  facts_.offset = -90s;
  EXPECT_EQ(problems(), Codes{"WARNING clock-skew"});
  facts_.offset = 2h;
  EXPECT_EQ(problems(), Codes{"ERROR clock-skew"});
}

}  // namespace
}  // namespace shoal::diagnose::host_check
