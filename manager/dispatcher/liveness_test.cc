// Nodes that gossip without a working session, and the health that nodes report.
#include <gmock/gmock.h>

#include "manager/dispatcher/services_fixture.h"
#include "model/health_report.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

class LivenessTest : public ServicesTest {
 protected:
  // Node b works. Node a only gossips, if even that.
  void elapse(int count, bool a_gossips = true) {
    for (; count > 0; --count) {
      dispatcher_.heard('b', now_);
      if (a_gossips) dispatcher_.gossiped(node_id('a'), now_);
      advance(seconds(1));
    }
  }
  // Node a's daemon is down, and its data plane sends beacons.
  void elapse_kept(int count) {
    for (; count > 0; --count) {
      dispatcher_.kept(node_id('a'), WallTime{900'000'000'000}, now_ + seconds(1));
      elapse(1, false);
    }
  }
  const Node& a() { return *store_.node(node_id('a')); }
  std::vector<std::string> codes() {
    std::vector<std::string> out;
    for (const HealthWarning& warning : dispatcher_.health_of(a()))
      out.push_back(warning.code.name());
    return out;
  }
};

TEST_F(LivenessTest, GossipDoesNotKeepADeadStreamReady) {
  elapse(45);
  EXPECT_EQ(state('a'), NodeState::kReady);
  elapse(6);
  EXPECT_TRUE(is_cut_off(a()));
  EXPECT_TRUE(closed_.contains('a'));
  EXPECT_THAT(codes(), testing::ElementsAre("no-session"));
  register_node(1, 'a');
  EXPECT_EQ(a().status, (NodeStatus{NodeState::kReady, ""}));
  EXPECT_TRUE(codes().empty());
}

TEST_F(LivenessTest, ATaskThatIsNotAnsweredRevealsADeadStreamSooner) {
  place(create(spec_of("web")), 'a');
  elapse(21);
  EXPECT_TRUE(is_cut_off(a()));
}

TEST_F(LivenessTest, AStreamThatAnswersStaysReady) {
  size_t answered = 0;
  for (int i = 0; i < 200; ++i) {
    elapse(1);
    const size_t asked = told<HeartbeatAck>('a').size();
    if (std::exchange(answered, asked) < asked) dispatcher_.heard('a', now_);
    ASSERT_EQ(state('a'), NodeState::kReady) << i;
  }
  EXPECT_LE(answered, 6U) << "an idle stream is asked rarely";
}

TEST_F(LivenessTest, ADeadHostIsNotCutOff) {
  elapse(3);
  elapse(16, false);
  EXPECT_EQ(a().status, (NodeStatus{NodeState::kDown, "no heartbeat"}));
}

TEST_F(LivenessTest, ACutOffNodeSurvivesAnElectionButNotItsSilence) {
  dispatcher_.closed('a', now_);
  elapse(16);
  ASSERT_TRUE(is_cut_off(a()));
  const size_t before = proposed_;
  dispatcher_.step_down(unavailable("another leads"));
  dispatcher_.become_leader(now_);
  register_node('b', 'b');
  elapse(10, false);
  elapse(10);
  EXPECT_EQ(proposed_, before);
  elapse(21, false);
  EXPECT_EQ(a().status, (NodeStatus{NodeState::kDown, "no heartbeat"}));
}

TEST_F(LivenessTest, BeaconsKeepTheTasksOfANodeWithoutItsDaemon) {
  dispatcher_.closed('a', now_);
  elapse_kept(16);
  EXPECT_EQ(a().status,
            (NodeStatus{NodeState::kDown,
                        "shoald is down, and its workloads are kept until 1970-01-01T00:15:00Z",
                        {},
                        only_condition(NodeCondition::kDaemonDown, {900'000'000'000})}));
  EXPECT_TRUE(is_cut_off(a()));
  EXPECT_THAT(codes(), testing::ElementsAre("daemon-down"));
  const uint64_t version = a().version;
  elapse_kept(300);
  ASSERT_EQ(store_.node(node_id('m'))->status.state, NodeState::kDown) << "it never registered";
  ASSERT_EQ(store_.node(node_id('b'))->status.state, NodeState::kReady);
  const size_t before = proposed_;
  elapse(4, false);
  elapse_kept(10);
  dispatcher_.step_down(unavailable("another leads"));
  dispatcher_.become_leader(now_);
  register_node('b', 'b');
  elapse(4, false);
  elapse_kept(10);
  EXPECT_EQ(proposed_, before) << "neither a gap nor an election changes the status";
  EXPECT_EQ(a().version, version);
  elapse(13, false);
  EXPECT_NE(a().version, version);
  EXPECT_EQ(a().status, (NodeStatus{NodeState::kDown, "no heartbeat"}));
}

TEST_F(LivenessTest, ADaemonThatReturnsEndsTheKeeping) {
  dispatcher_.closed('a', now_);
  elapse_kept(16);
  elapse(20);
  EXPECT_THAT(codes(), testing::ElementsAre("no-session"));
  elapse_kept(6);
  EXPECT_THAT(codes(), testing::ElementsAre("daemon-down"));
  register_node(1, 'a');
  EXPECT_EQ(a().status, (NodeStatus{NodeState::kReady, ""}));
}

// Node a answers pings, and counts how often the dispatcher asks about it.
struct FakeLifeSigns final : LifeSigns {
  std::optional<Instant> heard(const NodeId& node) const override {
    if (node != node_id('a')) return std::nullopt;
    ++polls;
    return heard_at;
  }
  void ask(const std::vector<NodeId>&) override {}
  void inquire(const Inquiry&) override {}
  std::optional<WitnessReport> witnessed(const NodeId&) const override { return {}; }
  void check_address(const NodeId&, const HostPort&) override {}
  std::optional<Instant> answered_at(const NodeId&, const HostPort&) const override { return {}; }

  Instant heard_at;
  mutable int polls = 0;
};

TEST_F(LivenessTest, EvidenceIsCollectedOnlyWhenACheckIsDue) {
  FakeLifeSigns signs;
  const auto last_arrival = [this](StreamId stream) {
    return stream == 'b' ? std::optional(now_) : std::nullopt;
  };
  for (int i = 0; i < 25; ++i) {
    now_ = signs.heard_at = now_ + seconds(1);
    dispatcher_.collect_evidence(last_arrival, &signs, now_);
    pump();
  }
  EXPECT_EQ(signs.polls, 5);
  EXPECT_EQ(state('a'), NodeState::kReady);
  EXPECT_EQ(state('b'), NodeState::kReady);
}

TEST_F(LivenessTest, AClosedStreamCountsFromItsLastUncollectedEvidence) {
  advance(seconds(4));
  FakeLifeSigns signs;
  signs.heard_at = now_;
  dispatcher_.closed('a', now_, std::nullopt, &signs);
  dispatcher_.closed('b', now_, now_, &signs);
  advance(seconds(14));
  EXPECT_EQ(state('a'), NodeState::kReady);
  EXPECT_EQ(state('b'), NodeState::kReady);
  advance(seconds(1));
  EXPECT_EQ(state('a'), NodeState::kDown);
  EXPECT_EQ(state('b'), NodeState::kDown);
}

// The dispatcher runs on node m.
class OwnLivenessTest : public DispatcherTest {
 protected:
  OwnLivenessTest() : DispatcherTest(Cluster().heartbeat_period, node_id('m')) {}
  const NodeStatus& status() { return store_.node(node_id('m'))->status; }

  bool lacks_only_a_session() {
    return is_down_with(*store_.node(node_id('m')), NodeCondition::kNoSession) &&
           status().conditions.size() == 1;
  }
};

TEST_F(OwnLivenessTest, ALeaderWhoseWorkerStartsLateKeepsItsTasks) {
  add_node('b');
  register_node('b', 'b');
  for (int i = 0; i < 120; ++i) {
    dispatcher_.heard('b', now_);
    advance(seconds(1));
    ASSERT_EQ(lacks_only_a_session(), i >= 29) << i;
  }
  register_node('m', 'm');
  EXPECT_EQ(status(), (NodeStatus{NodeState::kReady, ""}));
}

TEST_F(OwnLivenessTest, ALeaderWhoseOwnStreamStallsKeepsItsTasks) {
  register_node('m', 'm');
  advance(seconds(60));
  EXPECT_TRUE(closed_.contains('m'));
  EXPECT_TRUE(lacks_only_a_session());
}

TEST_F(LivenessTest, WarningsReachManagersWithoutRaftAndEndWithTheirNode) {
  register_node('m', 'm');
  const size_t before = proposed_;
  dispatcher_.health_reported('a', {{Code::kClockSkew, "the clock is wrong", "set it"}});
  elapse(2);
  EXPECT_THAT(codes(), testing::ElementsAre("clock-skew"));
  EXPECT_EQ(proposed_, before);
  ASSERT_EQ(told<ClusterInfo>('m').back().warnings.size(), 1U);
  EXPECT_THAT(told<ClusterInfo>('m').back().warnings[0].cause,
              testing::HasSubstr("a (clock-skew)"));
  EXPECT_TRUE(told<ClusterInfo>('b').back().warnings.empty());
  elapse(16, false);
  EXPECT_TRUE(codes().empty());
}

TEST_F(LivenessTest, AReportIsBoundedAndKeepsEveryCode) {
  std::vector<HealthWarning> many(
      1000, {WarningCode::received("noisy"), std::string(100'000, '\x1b'), "none"});
  many.push_back({WarningCode::received("rare"), "cause", "remedy"});
  dispatcher_.health_reported('a', many);
  size_t bytes = 0;
  for (const HealthWarning& warning : dispatcher_.health_of(a())) {
    bytes += warning.cause.size();
    EXPECT_EQ(warning.cause.find('\x1b'), std::string::npos);
  }
  EXPECT_LE(bytes, kMaxReportBytes);
  EXPECT_THAT(codes(), testing::Contains("rare"));
}

TEST_F(LivenessTest, AWarningThatBreaksTasksShowsInTheStatus) {
  for (const Code code : {Code::kContainerdUnreachable, Code::kDiskFull, Code::kConntrackTableFull,
                          Code::kNeighborTableFull, Code::kOpenFilesLimit, Code::kProcessLimit}) {
    dispatcher_.health_reported('a', {{code, "cause", "remedy"}});
    pump();
    EXPECT_EQ(state('a'), NodeState::kReady) << info_of(code).name;
    EXPECT_TRUE(is_impaired(a())) << info_of(code).name;
    dispatcher_.health_reported('a', {{Code::kSettingIgnored, "cause", "remedy"}});
    pump();
    EXPECT_EQ(a().status.message, "") << info_of(code).name;
  }
}

}  // namespace
}  // namespace shoal::manager
