#include "diagnose/verdict/doctor/verdict.h"

#include <gtest/gtest.h>

#include <functional>
#include <set>

#include "diagnose/verdict/doctor/object_checks.h"
#include "diagnose/verdict/doctor/wording.h"

namespace shoal::diagnose::doctor {
namespace {

using agent::SentProbe;
using Access = SurveyNode::Access;

constexpr int64_t kSecondUs = 1'000'000;

// A cluster of h1, h2, ... in which h1 is the only manager, and everything works.
class DoctorVerdict : public testing::Test {
 protected:
  void cluster(size_t count, const std::set<size_t>& silent = {}) {
    all_ = {};
    for (size_t i = 0; i < count; ++i) {
      SurveyNode& node = all_.survey.nodes.emplace_back();
      node.id = node.name = node.reference = "h" + std::to_string(i + 1);
      node.manager = i == 0;
      node.access = silent.contains(i) ? Access::kSilent : Access::kAnswers;
      all_.hosts.emplace_back();
      all_.paths.emplace_back();
      if (!node.answers()) continue;
      node.listening.set_serves_control_port(node.manager);
      node.listening.set_serves_gossip_port(true);
      node.clock = {-1000, 1000};
      all_.hosts.back().emplace();
      all_.paths.back().emplace();
    }
    control::GetRaftStatusResponse& raft = all_.raft.emplace();
    raft.set_voters(1);
    raft.set_quorum(1);
    raft.set_leader_id(1);
    plan_flows(all_.survey);
    for (Flow& flow : all_.survey.flows) {
      const std::vector<std::string> ports{"2377", "7946", "7946", "4789", "7947", "", "7946"};
      flow.last.set_address("192.0.2." + std::to_string(flow.to + 1) + ":" + ports[flow.kind]);
      flow.passed = true;
      flow.attempts = 1;
    }
  }

  void block(const std::function<bool(const Flow&)>& matches, uint32_t attempts = 4) {
    for (Flow& flow : all_.survey.flows) {
      if (!matches(flow)) continue;
      flow.passed = false;
      flow.attempts = attempts;
      flow.datagrams = 64;
      flow.connections = flow.is_reverse() ? attempts : 25;
      flow.last.set_outcome(flow.is_udp() ? SentProbe::SENT : SentProbe::TIMED_OUT);
    }
  }

  // Makes all flows between h1 and h2 that pass lose this much.
  void lose(uint32_t percent) {
    for (Flow& flow : all_.survey.flows) {
      if (flow.from + flow.to != 1 || !flow.tests_a_port()) continue;
      flow.measured = 100;
      flow.arrived = 100 - percent;
      flow.round_trip_us = 1500;
    }
  }

  Flow& flow(size_t from, size_t to, agent::ProbeKind kind) {
    return *std::ranges::find_if(all_.survey.flows, [&](const Flow& each) {
      return each.from == from && each.to == to && each.kind == kind;
    });
  }
  void fail(size_t from, size_t to, agent::ProbeKind kind) {
    block([&](const Flow& each) { return &each == &flow(from, to, kind); });
  }
  void lose_full_size(uint32_t datagrams) {
    Flow& sized = flow(0, 1, agent::DATA_PATH_UDP);
    sized.last.set_full_size(1500);
    sized.largest = 1400;
    sized.full_size_attempts = 4;
    sized.full_size_datagrams = datagrams;
  }
  void refuse_with_two_macs() {
    block([](const Flow& f) { return f.kind == agent::GOSSIP_TCP ? f.to == 1 : f.is_reverse(); });
    flow(0, 1, agent::GOSSIP_TCP).last.set_outcome(SentProbe::REFUSED);
    flow(0, 1, agent::GOSSIP_TCP).neighbors = {"02:00:00:00:00:02", "02:00:00:00:00:03"};
  }

  void add_broken_path(size_t node, const std::string& peer, const std::string& port) {
    agent::PathCheck& check = *all_.paths[node].emplace().add_checks();
    check.mutable_path()->set_peer_id(peer);
    check.mutable_path()->set_port(port);
    *check.mutable_finding() = diagnose::error_finding(Code::kPathBroken, {"Lost."});
  }

  Words problems() const {
    Words out;
    const diagnose::RunDoctorResponse response = judge_cluster(all_);
    for (const Finding& finding : response.findings()) {
      if (finding.severity() != Finding::NOTE)
        out.push_back(finding.code() + ": " + finding.summary());
    }
    return out;
  }

  Examination all_;
};

TEST_F(DoctorVerdict, AProbeThatWasNotRetriedAccusesNobody) {
  cluster(3);
  EXPECT_EQ(problems(), Words{});
  block([](const Flow& flow) { return flow.from == 1; }, 2);
  EXPECT_EQ(problems(), Words{});
}

TEST_F(DoctorVerdict, OneCauseGivesOneFinding) {
  const auto vxlan = [](const Flow& flow) { return flow.kind == agent::DATA_PATH_UDP; };
  const std::vector<std::pair<std::function<bool(const Flow&)>, std::string>> cases{
      {[&](const Flow& f) { return vxlan(f) && f.from == 2 && f.to == 1; },
       "4789/udp is blocked from h3 to h2."},
      {[&](const Flow& f) { return vxlan(f) && f.to == 3; },
       "4789/udp is blocked from h1, h2 and h3 to h4."},
      {[&](const Flow& f) { return vxlan(f) && f.from == 3; },
       "4789/udp is blocked from h4 to h1, h2 and h3."},
      {[&](const Flow& f) { return vxlan(f) && (f.from == 3 || f.to == 3); },
       "4789/udp is blocked between h4 and each of h1, h2 and h3 in both directions."},
      {vxlan, "4789/udp is blocked between h1, h2, h3 and h4 in both directions."},
      {[](const Flow& f) { return f.from + f.to == 1 && f.is_udp(); },
       "7946/udp, 4789/udp and 7947/udp are blocked between h1 and h2 in both directions."}};
  for (const auto& [matches, summary] : cases) {
    cluster(4);
    block(matches);
    EXPECT_EQ(problems(), Words{"port-blocked: " + summary});
  }
}

TEST_F(DoctorVerdict, TheDataPathPortMayBeClosedIfNoOverlayUsesIt) {
  cluster(3);
  block([](const Flow& f) { return f.kind == agent::DATA_PATH_UDP; });
  excuse_unused_ports(all_.survey);
  EXPECT_EQ(problems().size(), 1U);
  for (SurveyNode& node : all_.survey.nodes) node.listening.set_vxlan_unused(true);
  excuse_unused_ports(all_.survey);
  EXPECT_EQ(problems(), Words{});
}

TEST_F(DoctorVerdict, AClosedTunnelPortIsAnErrorOnlyIfAnOverlayBreaks) {
  cluster(2);
  fail(0, 1, agent::TUNNEL_UDP);
  EXPECT_EQ(judge_cluster(all_).findings(0).severity(), Finding::WARNING);
  all_.survey.broken_overlays.emplace(0, 1);
  EXPECT_EQ(judge_cluster(all_).findings(0).severity(), Finding::ERROR);
}

TEST_F(DoctorVerdict, ABlockedPortReplacesOnlyThePathsThatItExplains) {
  cluster(3);
  block([](const Flow& f) { return f.kind == agent::DATA_PATH_UDP && f.from == 1 && f.to == 2; });
  add_broken_path(2, "h2", "4789/udp");
  EXPECT_EQ(problems().size(), 1U);
  add_broken_path(2, "h2", "7947/udp");
  add_broken_path(1, "h3", "7947/udp");
  EXPECT_EQ(problems(),
            (Words{"port-blocked: 4789/udp is blocked from h2 to h3.", "path-broken: Lost."}));
}

TEST_F(DoctorVerdict, ASilentNodeIsJudgedByEvidence) {
  cluster(3, {2});
  EXPECT_EQ(problems(),
            Words{"no-session: Node h3 runs, but has no working session with the leader."});
  block([](const Flow& flow) { return flow.kind == agent::FROM_CONTROL_PORT; });
  EXPECT_EQ(problems(), Words{"port-blocked: 2377/tcp is blocked from h3 to h1."});
  block([](const Flow& flow) { return flow.to == 2; });
  add_broken_path(0, "h3", "4789/udp");
  EXPECT_EQ(problems(), Words{"node-down: Node h3 is down or unreachable."});
  const std::string kept = "shoald is down, and its workloads are kept until 2026-01-02T03:04:05Z";
  all_.survey.nodes[2].stored.mutable_status()->set_message(kept);
  EXPECT_EQ(problems(), Words{"daemon-down: On h3, " + kept + "."});
}

TEST_F(DoctorVerdict, ACauseIsNamedOnlyIfTheEvidenceExcludesTheOthers) {
  const std::string loss =
      "packet-loss: About 20% of the probes are lost between h1 and h2 in both directions.";
  const std::string conflict =
      "address-conflict: Another machine has the same address as h2, 192.0.2.2.";
  const auto cut = [](const Flow& f) { return f.from == 0 || !f.is_udp(); };
  const struct {
    const char* name;
    bool silent;  // h2 does not answer the leader.
    std::function<void()> observe;
    Words problems;
  } cases[] = {
      {"loss", false, [&] { lose(20); }, {loss}},
      {"one lost datagram",
       false,
       [&] {
         lose(0);
         --flow(0, 1, agent::GOSSIP_UDP).arrived;
       },
       {}},
      {"loss takes a few connections",
       false,
       [&] {
         lose(20);
         fail(0, 1, agent::GOSSIP_TCP);
         flow(0, 1, agent::GOSSIP_TCP).connections = 4;
       },
       {loss}},
      {"loss takes a few large packets",
       false,
       [&] {
         lose(20);
         lose_full_size(4);
       },
       {loss}},
      {"loss and a black hole",
       false,
       [&] {
         lose(20);
         lose_full_size(32);
       },
       {"mtu-black-hole: Full-size packets are lost without an ICMP error from h1 to h2.", loss}},
      {"loss and a blocked port",
       false,
       [&] {
         lose(20);
         fail(0, 1, agent::DATA_PATH_UDP);
       },
       {"port-blocked: 4789/udp is blocked from h1 to h2.", loss}},
      {"a rate limit takes the later datagrams",
       false,
       [&] {
         lose(80);
         fail(0, 1, agent::DATA_PATH_UDP);
       },
       {"packet-loss: About 80% of the probes are lost between h1 and h2 in both directions."}},
      {"loss delays a node's answers",
       true,
       [&] {
         lose(20);
         fail(0, 1, agent::FROM_CONTROL_PORT);
         fail(0, 1, agent::GOSSIP_PING);
       },
       {"packet-loss: About 20% of the probes are lost from h1 to h2."}},
      {"nothing passes",
       false,
       [&] { block([](const Flow&) { return true; }); },
       {"path-broken: No probe passes between h1 and h2 in both directions on any tested port."}},
      {"nothing passes one way",
       false,
       [&] { block(cut); },
       {"path-broken: No probe passes from h1 to h2 on any tested port."}},
      {"Shoal's own filter",
       false,
       [&] {
         fail(0, 1, agent::DATA_PATH_UDP);
         all_.survey.nodes[1].spoofed = 96;
       },
       {"source-filter-drops: Shoal's own source filter drops 4789/udp from h1 to h2, because the "
        "packets arrive on an interface that workloads use."}},
      {"a few unrelated drops",
       false,
       [&] {
         fail(0, 1, agent::DATA_PATH_UDP);
         all_.survey.nodes[1].spoofed = 5;
       },
       {"port-blocked: 4789/udp is blocked from h1 to h2."}},
      {"a node sees its address elsewhere",
       false,
       [&] {
         block(cut);
         all_.survey.nodes[1].conflicts.emplace_back().set_address("192.0.2.2");
       },
       {conflict}},
      {"the node with the conflict gets no answers",
       false,
       [&] {
         cluster(2, {0});
         all_.survey.self = 1;
         all_.survey.nodes[0].access = Access::kUnasked;
         all_.survey.nodes[1].conflicts.emplace_back().set_address("192.0.2.2");
         block([](const Flow&) { return true; });
       },
       {conflict}},
      {"another machine refuses for a running node",
       true,
       [&] { refuse_with_two_macs(); },
       {conflict}},
      {"two MACs and no sign of the daemon",
       true,
       [&] {
         refuse_with_two_macs();
         fail(0, 1, agent::GOSSIP_PING);
       },
       {"node-down: Node h2 is down or unreachable, and another machine may have its address "
        "192.0.2.2."}},
      {"two interfaces of one host",
       false,
       [&] { refuse_with_two_macs(); },
       {"port-blocked: 7946/tcp is blocked from h1 to h2."}},
  };
  for (const auto& each : cases) {
    cluster(2, each.silent ? std::set<size_t>{1} : std::set<size_t>{});
    each.observe();
    EXPECT_EQ(problems(), each.problems) << each.name;
  }
}

TEST_F(DoctorVerdict, ThePathWithTheMostLossComesFirst) {
  cluster(3);
  lose(20);
  const diagnose::RunDoctorResponse response = judge_cluster(all_);
  ASSERT_EQ(response.paths_size(), 6);
  EXPECT_EQ(response.paths(1).from() + response.paths(1).to(), "h2h1");
  EXPECT_EQ(response.paths(1).sent(), 300U);
  EXPECT_EQ(response.paths(1).lost(), 60U);
  EXPECT_EQ(response.paths(1).round_trip_us(), 1500U);
}

TEST_F(DoctorVerdict, TheMinorityHasTheWrongClockEvenIfItIsThisNode) {
  cluster(3);
  all_.survey.nodes[1].clock = all_.survey.nodes[2].clock = {89 * kSecondUs, 90 * kSecondUs};
  EXPECT_EQ(problems(), Words{"clock-skew: The clock of h1 is 90 s behind the other nodes."});
}

TEST_F(DoctorVerdict, ASlowAnswerIsNoClockSkew) {
  cluster(3);
  all_.survey.nodes[1].clock = {};
  all_.survey.nodes[1].clock.narrow(100 * kSecondUs, 108 * kSecondUs, 109 * kSecondUs);
  EXPECT_EQ(problems(), Words{});
}

TEST_F(DoctorVerdict, ALargeClusterIsSampledAndEveryNodeIsCovered) {
  cluster(kMaxFullMesh);
  EXPECT_FALSE(all_.survey.sampled);
  cluster(400);
  EXPECT_TRUE(all_.survey.sampled);
  std::set<size_t> senders, receivers;
  size_t pairs = 0;
  for (const Flow& flow : all_.survey.flows) {
    if (flow.kind != agent::DATA_PATH_UDP) continue;
    senders.insert(flow.from);
    receivers.insert(flow.to);
    ++pairs;
  }
  EXPECT_EQ(senders.size(), 400U);
  EXPECT_EQ(receivers.size(), 400U);
  EXPECT_LE(pairs, kMaxFullMesh * kMaxFullMesh);
}

TEST_F(DoctorVerdict, ATimeoutOnASlowLinkProvesNoBlockedPort) {
  cluster(3, {2});
  block([](const Flow& f) { return f.to == 2 && f.kind != agent::GOSSIP_PING; });
  for (const size_t from : {0, 1}) {
    flow(from, 2, agent::GOSSIP_TCP).passed = true;
    flow(from, 2, agent::GOSSIP_TCP).round_trip_us = 2'400'000;
  }
  EXPECT_EQ(problems(), Words{"link-slow: Round trips take seconds from h1 and h2 to h3."});
}

TEST_F(DoctorVerdict, AFlappingLinkIsBlamedOnTheNodeThatAllOthersLose) {
  cluster(4);
  (*all_.hosts[0]->mutable_flapping_peers())["h3"] = 10;
  EXPECT_EQ(problems(),
            Words{"link-flapping: The link between h1 and h3 has recently failed several times."});
  (*all_.hosts[2]->mutable_flapping_peers())["h2"] = 10;
  (*all_.hosts[3]->mutable_flapping_peers())["h3"] = 10;
  EXPECT_EQ(problems(), Words{"link-flapping: The link of h3 has recently failed several times."});
}

TEST_F(DoctorVerdict, ARemovedNodeJudgesNoOther) {
  cluster(2, {1});
  block([](const Flow&) { return true; });
  *all_.hosts[0]->add_findings() = make_finding(Code::kNodeRejected, {"Removed."});
  EXPECT_EQ(problems(), Words{"node-rejected: Removed."});
}

TEST_F(DoctorVerdict, NoAdviceNeedsTheManagerThatIsUnreachable) {
  cluster(2, {0});
  all_.survey.self = 1;
  all_.raft.reset();
  block([](const Flow&) { return true; });
  const RunDoctorResponse response = judge_cluster(all_);
  ASSERT_EQ(response.findings(0).code(), "node-down");
  for (const Finding& finding : response.findings()) {
    EXPECT_EQ(finding.remedy().find("` on a"), std::string::npos) << finding.remedy();
  }
}

TEST(DoctorSizes, ThreeAttemptsFindTheExactSize) {
  for (const uint32_t mtu : {576U, 1300U, 1499U, 1500U, 8999U}) {
    Flow flow{.kind = agent::DATA_PATH_UDP, .passed = true, .largest = 92};
    flow.last.set_full_size(9000);
    for (int attempt = 0; attempt < 3; ++attempt) {
      const std::vector<uint32_t> sizes = sizes_to_try(flow);
      ASSERT_LE(sizes.size(), 32U);
      const auto lost = std::ranges::upper_bound(sizes, mtu);
      if (lost != sizes.begin()) flow.largest = lost[-1];
      if (lost != sizes.end()) flow.smallest_lost = *lost;
    }
    EXPECT_EQ(flow.largest, mtu);
  }
}

Words codes_of(const Findings& findings) {
  Words out;
  for (const Finding& finding : findings) {
    out.push_back(Finding::Severity_Name(finding.severity()) + " " + finding.code());
  }
  return out;
}

TEST(DoctorSubnets, AFamilyIsFullOnlyWhenAllOfItsSubnetsAre) {
  control::InspectNetworkResponse network;
  const auto add = [&](const char* subnet, uint64_t used) {
    common::SubnetUsage& usage = *network.add_usage();
    usage.set_subnet(subnet);
    usage.set_size(100);
    usage.set_used(used);
    return codes_of(judge_subnets(network));
  };
  EXPECT_EQ(add("fd00::/64", 89), Words{});
  EXPECT_EQ(add("10.0.0.0/25", 100), Words{"ERROR subnet-full"});
  EXPECT_EQ(add("10.0.1.0/25", 80), Words{"WARNING subnet-full"});
  EXPECT_EQ(add("10.0.2.0/25", 0), Words{});
}

TEST(DoctorSubnets, ThePoolsCountSubnetsOfTheDefaultSize) {
  control::InspectClusterResponse cluster;
  cluster.add_address_pools("10.0.0.0/22");
  cluster.set_mask_length_v4(24);
  control::ListNetworksResponse networks;
  const auto add = [&](const char* subnet) {
    common::Network& network = *networks.add_networks();
    network.mutable_spec()->set_driver("overlay");
    network.add_subnets()->set_subnet(subnet);
    return codes_of(judge_pools(cluster, networks));
  };
  for (const char* subnet : {"10.0.0.0/23", "10.0.2.0/28", "10.0.2.16/28", "10.9.0.0/16"}) {
    EXPECT_EQ(add(subnet), Words{}) << subnet;
  }
  EXPECT_EQ(add("10.0.3.0/24"), Words{"WARNING pool-full"});
}

}  // namespace
}  // namespace shoal::diagnose::doctor
