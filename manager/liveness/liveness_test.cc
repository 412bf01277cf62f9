#include "manager/liveness/liveness.h"

#include <gmock/gmock.h>

#include "base/ports/ports.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;

const NodeStatus kReady{NodeState::kReady, ""};
const NodeStatus kDead{NodeState::kDown, "no heartbeat"};
const NodeStatus kCutOff = node_status(NodeState::kDown, only_condition(NodeCondition::kNoSession));
constexpr WallTime kKeptUntil{900'000'000'000};
const NodeStatus kKept =
    node_status(NodeState::kDown, only_condition(NodeCondition::kDaemonDown, kKeptUntil));

// StrandingTest covers the parts that this removes.
NodeStatus without_stranding(NodeStatus status) {
  if (!status.conditions.contains(NodeCondition::kNoSession)) return status;
  status.conditions[NodeCondition::kNoSession] = {};
  status.conditions.erase(NodeCondition::kStranded);
  return status;
}

NodeId id_of(size_t number) {
  const std::string digits = std::to_string(number);
  return NodeId(std::string(kIdLength - digits.size(), '0') + digits);
}

// A leader whose status updates are stored immediately.
struct Leader {
  Leader(size_t node_count, Duration period, NodeId self = {}) : core(store, self) {
    set_period(period);
    core.settings_loaded();
    for (size_t i = 0; i < node_count; ++i) nodes[id_of(i)] = {.id = id_of(i), .status = kReady};
    elect();
  }

  void set_period(Duration period, std::optional<Duration> hold = {}) {
    Cluster cluster;
    cluster.settings.eviction_hold = hold;
    cluster.heartbeat_period = period;
    store = Store();
    store.load(cluster);
    EXPECT_TRUE(store.finish_load(1).ok());
  }
  void elect() {
    core.clear();
    for (const auto& [id, node] : nodes) core.watch(node, now);
  }
  void open(const NodeId& id) {
    core.session_opened(id, now);
    store_status(id);
  }
  void store_status(const NodeId& id) {
    if (const auto status = core.status_update(nodes.at(id))) nodes.at(id).status = *status;
    EXPECT_EQ(core.status_update(nodes.at(id)), std::nullopt);
  }
  Liveness::Effects tick_after(Duration delay) {
    now = now + delay;
    Liveness::Effects effects = core.tick(now);
    for (const NodeId& id : effects.changed) store_status(id);
    return effects;
  }

  Store store;
  Liveness core;
  Instant now{1'000'000'000};
  std::map<NodeId, Node> nodes;
};

// The heartbeat period is 5 seconds. The tests are about node a. Node b keeps the rounds going.
class LivenessCoreTest : public testing::Test, protected Leader {
 protected:
  explicit LivenessCoreTest(NodeId self = {}) : Leader(2, seconds(5), self) {
    open(a_);
    open(b_);
  }

  // Returns the seconds until the status of a changes, or -1. `evidence` runs once a second.
  int seconds_until_change(const std::function<void()>& evidence = [] {}) {
    const NodeStatus before = status();
    for (int elapsed = 1; elapsed <= 200; ++elapsed) {
      core.message_received(b_, now);
      evidence();
      tick_after(seconds(1));
      if (status() != before) return elapsed;
    }
    return -1;
  }
  NodeStatus status() const { return without_stranding(nodes.at(a_).status); }

  const NodeId a_ = id_of(0);
  const NodeId b_ = id_of(1);
  const std::function<void()> gossip_ = [this] { core.gossip_received(a_, now); };
  const std::function<void()> beacon_ = [this] { core.beacon_received(a_, kKeptUntil, now); };
};

TEST_F(LivenessCoreTest, ANodeThatHasLeftIsDownAlthoughItIsStillHeard) {
  core.left(a_);
  store_status(a_);
  EXPECT_EQ(status(), kDead);
  EXPECT_EQ(seconds_until_change(gossip_), -1);
  open(a_);
  EXPECT_EQ(status(), kReady);
}

TEST_F(LivenessCoreTest, ASilentNodeIsProbedAndThenDownAfterThreePeriods) {
  EXPECT_THAT(tick_after(seconds(5)).probe, IsEmpty());
  core.message_received(b_, now);
  EXPECT_THAT(tick_after(seconds(5)).probe, ElementsAre(a_));
  EXPECT_THAT(tick_after(seconds(5) - Duration(1)).down, IsEmpty());
  EXPECT_THAT(tick_after(Duration(1)).down, ElementsAre(a_));
  EXPECT_EQ(status(), kDead);
  EXPECT_TRUE(core.is_down(a_));
  open(a_);
  EXPECT_EQ(status(), kReady);
}

TEST_F(LivenessCoreTest, GossipKeepsAQuietStreamOnlyUntilItOwesAnAnswer) {
  EXPECT_EQ(seconds_until_change(gossip_), 50);
  EXPECT_EQ(status(), kCutOff);
  open(a_);
  core.expect_answer(a_, now);
  core.message_received(a_, now - seconds(1));  // An older message is no answer.
  EXPECT_EQ(seconds_until_change(gossip_), 15);
  open(a_);
  core.expect_answer(a_, now);
  core.message_received(a_, now);
  EXPECT_EQ(seconds_until_change(gossip_), 50);
}

TEST_F(LivenessCoreTest, ANewSessionDoesNotOweTheAnswerOfTheOldOne) {
  core.expect_answer(a_, now);
  core.session_closed(a_);
  open(a_);
  EXPECT_EQ(seconds_until_change(gossip_), 50);
}

TEST_F(LivenessCoreTest, WitnessesKeepANodeWithoutASessionCutOff) {
  core.session_closed(a_);
  EXPECT_EQ(seconds_until_change(gossip_), 15);
  EXPECT_EQ(status(), kCutOff);
  EXPECT_EQ(seconds_until_change(gossip_), -1);
  EXPECT_EQ(seconds_until_change(beacon_), 5);
  EXPECT_EQ(status(), kKept);
  EXPECT_EQ(seconds_until_change(beacon_), -1);
  EXPECT_EQ(seconds_until_change(), 10);
  EXPECT_EQ(status(), kDead);
}

// Node b answers every ping, and answers the inquiries about a while `b_hears_a_` is set.
class LivenessWitnessTest : public LivenessCoreTest {
 protected:
  int until_change(const std::function<void()>& evidence = [] {}) {
    return seconds_until_change([&] {
      core.gossip_received(b_, now);
      if (const Inquiry inquiry = core.take_inquiry(); !inquiry.empty()) {
        inquiries_.push_back(inquiry);
        if (b_hears_a_) core.witness_reported(a_, {now, kept_until_});
      }
      evidence();
    });
  }

  bool b_hears_a_ = true;
  std::optional<WallTime> kept_until_;
  std::vector<Inquiry> inquiries_;
};

TEST_F(LivenessWitnessTest, AWitnessKeepsANodeUntilThreePeriodsAfterItsLastReport) {
  EXPECT_EQ(until_change(), 15);
  EXPECT_EQ(status(), kCutOff);
  EXPECT_EQ(until_change(), -1);
  EXPECT_THAT(inquiries_.back().urgent, ElementsAre(a_));
  EXPECT_THAT(inquiries_.back().witnesses, ElementsAre(b_));
  core.witness_reported(a_, {now});
  b_hears_a_ = false;
  EXPECT_EQ(until_change(), 15);
  EXPECT_EQ(status(), kDead);
}

TEST_F(LivenessWitnessTest, ADeadHostIsGivenUpAsQuicklyAsWithoutWitnesses) {
  core.gossip_received(a_, now);
  b_hears_a_ = false;
  EXPECT_EQ(until_change(), 15);
  EXPECT_EQ(status(), kDead);
  EXPECT_THAT(inquiries_.front().urgent, ElementsAre(a_));
  EXPECT_EQ(until_change(), -1);
  EXPECT_THAT(inquiries_.back().routine, ElementsAre(a_));
  b_hears_a_ = true;
  EXPECT_EQ(until_change(), 5);
  EXPECT_EQ(status(), kCutOff);
}

TEST_F(LivenessWitnessTest, AWitnessMayHearOnlyTheDataPlane) {
  kept_until_ = kKeptUntil;
  EXPECT_EQ(until_change(), 15);
  EXPECT_EQ(status(), kKept);
}

TEST_F(LivenessWitnessTest, ANewLeaderAsksTheWitnessesInTime) {
  ASSERT_EQ(until_change(), 15);
  elect();
  open(b_);
  EXPECT_EQ(until_change(), -1);
}

TEST_F(LivenessWitnessTest, NobodyIsAskedAboutANodeThatTheLeaderHears) {
  core.session_closed(a_);
  until_change(gossip_);
  until_change([this] { core.beacon_received(a_, kKeptUntil, now + seconds(1)); });
  until_change([this] { core.beacon_received(a_, kKeptUntil, now + seconds(1)); });
  EXPECT_THAT(inquiries_, IsEmpty());
}

TEST_F(LivenessWitnessTest, ABlockedGossipPortCausesOnlyRoutineInquiries) {
  b_hears_a_ = false;
  EXPECT_EQ(until_change([this] { core.message_received(a_, now); }), -1);
  EXPECT_THAT(inquiries_.back().routine, ElementsAre(a_));
}

TEST_F(LivenessCoreTest, ANewLeaderWaitsSixPeriods) {
  elect();
  open(b_);
  EXPECT_EQ(core.state_of(nodes.at(a_)), NodeState::kUnknown);
  EXPECT_EQ(core.state_of(nodes.at(b_)), NodeState::kReady);
  EXPECT_EQ(seconds_until_change(gossip_), 30);
  ASSERT_EQ(status(), kCutOff);
  elect();
  open(b_);
  EXPECT_EQ(seconds_until_change(), 30);
}

TEST_F(LivenessCoreTest, ALeaderThatOversleptWaitsTwoMorePeriods) {
  core.expect_answer(a_, now);
  EXPECT_THAT(tick_after(seconds(60)).down, IsEmpty());
  EXPECT_EQ(seconds_until_change(), 10);
}

TEST_F(LivenessCoreTest, AShorterStallOfTheLeaderDoesNotCountEither) {
  tick_after(seconds(5));
  tick_after(seconds(5));
  EXPECT_THAT(tick_after(seconds(9)).down, IsEmpty());
  EXPECT_EQ(seconds_until_change(), 1);
}

TEST_F(LivenessCoreTest, OnlyANewPeriodRestartsTheDeadlines) {
  core.settings_changed(now);
  EXPECT_EQ(core.deadline(a_), now + seconds(15));
  set_period(seconds(1));
  core.settings_changed(now);
  EXPECT_EQ(core.next_check(), now + seconds(1));
  EXPECT_EQ(seconds_until_change(), 6);
}

TEST_F(LivenessCoreTest, AShutdownOutranksAnImpairmentAndSurvivesAnElection) {
  EXPECT_TRUE(core.health_reported(a_, {{Code::kDiskFull}, {Code::kContainerdUnreachable}}));
  store_status(a_);
  EXPECT_EQ(status().message, "containerd is unreachable");
  EXPECT_FALSE(core.health_reported(
      a_, {{Code::kContainerdUnreachable}, {Code::kClockSkew}, {Code::kDiskFull}}));
  EXPECT_TRUE(
      core.health_reported(a_, {{Code::kContainerdUnreachable}, {Code::kHostShuttingDown}}));
  store_status(a_);
  elect();
  open(a_);
  EXPECT_EQ(status().message, "the host is shutting down");
  EXPECT_TRUE(is_shutting_down(nodes.at(a_)) && is_impaired(nodes.at(a_)));
  EXPECT_TRUE(core.health_reported(a_, {}));
  EXPECT_EQ(core.status_update(nodes.at(a_)), kReady);
}

TEST_F(LivenessCoreTest, ForgottenNodesLeaveNoDeadline) {
  core.forget(a_);
  core.forget(b_);
  core.session_opened(a_, now);
  EXPECT_TRUE(core.is_down(a_));
  EXPECT_EQ(core.next_deadline(), Instant::max());
}

class OwnLivenessCoreTest : public LivenessCoreTest {
 protected:
  OwnLivenessCoreTest() : LivenessCoreTest(id_of(0)) {}
};

TEST_F(OwnLivenessCoreTest, TheLeadersOwnHostIsNeverDead) {
  EXPECT_EQ(seconds_until_change(), 15);
  EXPECT_EQ(status(), kCutOff);
  EXPECT_EQ(seconds_until_change(), -1);
}

// All four nodes gossip, and the first `blocked_` have no session. They are down after 30 seconds.
class StrandingTest : public testing::Test, protected Leader {
 protected:
  StrandingTest() : Leader(4, seconds(5)) {}

  // Returns the seconds until the first node is stranded, or -1.
  int until_stranded(int limit = 2000) {
    for (int elapsed = 1; elapsed <= limit; ++elapsed) {
      for (size_t i = 0; i < nodes.size(); ++i) {
        if (i >= blocked_) open(id_of(i));
        if (i != 0 || !daemon_down_) core.gossip_received(id_of(i), now);
      }
      if (daemon_down_) core.beacon_received(id_of(0), kKeptUntil, now);
      tick_after(seconds(1));
      if (is_stranded(first())) return elapsed;
    }
    return -1;
  }
  const Node& first() const { return nodes.at(id_of(0)); }
  void set_hold(Duration hold) {
    set_period(seconds(5), hold);
    core.settings_changed(now);
  }

  size_t blocked_ = 1;
  bool daemon_down_ = false;
};

TEST_F(StrandingTest, ItTakesFiveMinutesEvenWithoutAHoldAndASessionStartsThemAgain) {
  set_hold(seconds(0));
  EXPECT_EQ(until_stranded(), 330);
  EXPECT_TRUE(is_cut_off(first()));
  EXPECT_EQ(first().status.message, kCutOff.message);
  open(first().id);
  EXPECT_EQ(first().status, kReady);
  core.session_closed(first().id);
  EXPECT_EQ(until_stranded(), 315);
}

TEST_F(StrandingTest, ALongerHoldAppliesToAWaitThatHasBegun) {
  ASSERT_EQ(until_stranded(200), -1);
  set_hold(seconds(900));
  EXPECT_EQ(until_stranded(), 730);
}

TEST_F(StrandingTest, TheWaitAndTheVerdictSurviveAnElection) {
  ASSERT_EQ(until_stranded(200), -1);
  elect();
  EXPECT_EQ(until_stranded(), 130);
  const NodeStatus before = first().status;
  elect();
  for (int i = 0; i < 60; ++i) ASSERT_EQ(until_stranded(), 1);
  EXPECT_EQ(first().status, before);
}

TEST_F(StrandingTest, MostNodesMustHaveHadSessionsForAWhile) {
  blocked_ = 3;
  EXPECT_EQ(until_stranded(), -1);
  blocked_ = 1;
  EXPECT_EQ(until_stranded(), 35);
}

TEST_F(StrandingTest, TheTimeWithoutADaemonDoesNotCount) {
  daemon_down_ = true;
  EXPECT_EQ(until_stranded(800), -1);
  daemon_down_ = false;
  EXPECT_EQ(until_stranded(), 305);
}

TEST(LivenessPings, ARoundIsSentInBatches) {
  Leader leader(kMaxPingBatch + 1, seconds(5));
  leader.open(id_of(0));
  leader.tick_after(seconds(5));
  EXPECT_EQ(leader.core.take_pings(leader.now).size(), kMaxPingBatch);
  EXPECT_THAT(leader.core.take_pings(leader.now), IsEmpty());
  EXPECT_EQ(leader.core.next_deadline(), leader.now + kPingBatchInterval);
  EXPECT_THAT(leader.core.take_pings(leader.now + kPingBatchInterval), ElementsAre(id_of(0)));
}

// Nodes that fail in random ways, under a leader that pauses and is replaced. Node 0 never fails.
class RandomCluster {
 public:
  explicit RandomCluster(uint64_t seed)
      : rng_(seed), period_(milliseconds(500 + 500 * rng_.below(10))), leader_(6, period_) {
    for (const auto& [id, node] : leader_.nodes) hosts_[id] = {};
  }

  void disturb() {
    const uint64_t choice = rng_.below(40);
    if (choice == 0) {
      leader_.elect();
      for (auto& [id, host] : hosts_) host.connected = false;
    } else if (choice == 1) {
      leader_.now = leader_.now + period_ * rng_.below(100) / 10;
    } else if (choice < 12) {
      hosts_.at(id_of(1 + rng_.below(5))).mode = static_cast<Mode>(rng_.below(kModeCount));
    } else if (choice < 16) {
      leader_.core.expect_answer(id_of(rng_.below(6)), leader_.now);
    }
  }

  // Advances the time by a quarter of a period.
  void step() {
    Liveness& core = leader_.core;
    for (auto& [id, host] : hosts_) send_evidence(id, host);
    const Liveness::Effects effects = leader_.tick_after(period_ / 4);
    for (const NodeId& id : effects.down) {
      ASSERT_NE(id, id_of(0)) << "a healthy node was given up";
      hosts_.at(id).connected = false;
    }
    for (const NodeId& id : effects.probe) {
      ASSERT_TRUE(hosts_.at(id).connected || std::ranges::count(effects.down, id) == 1);
      if (hosts_.at(id).mode == kHealthy) core.message_received(id, leader_.now);
    }
    for (const NodeId& id : core.take_pings(leader_.now)) {
      const bool lost = rng_.below(4) == 0 && id == id_of(0);
      if (hosts_.at(id).mode <= kNoSession && !lost) core.gossip_received(id, leader_.now);
    }
    ASSERT_GT(core.next_deadline(), leader_.now);
    for (const auto& [id, node] : leader_.nodes) {
      ASSERT_EQ(core.status_update(node), std::nullopt) << "a change was not announced";
    }
  }

  void outlast_hold() {
    for (const Instant end = leader_.now + kDefaultEvictionHold; leader_.now < end;) step();
  }

  void expect_true_statuses(bool may_hold) const {
    const NodeStatus expected[kModeCount] = {kReady, kCutOff, kCutOff, kKept, kDead};
    for (const auto& [id, host] : hosts_) {
      if (may_hold && host.mode == kHostDown && is_held(leader_.nodes.at(id))) continue;
      EXPECT_EQ(without_stranding(leader_.nodes.at(id).status), expected[host.mode])
          << "mode " << host.mode;
    }
  }

 private:
  // The first three answer pings.
  enum Mode { kHealthy, kStuckStream, kNoSession, kDaemonDown, kHostDown, kModeCount };
  struct Host {
    Mode mode = kHealthy;
    bool connected = false;
  };

  void send_evidence(const NodeId& id, Host& host) {
    if (host.mode == kHealthy && !std::exchange(host.connected, true)) leader_.open(id);
    if (host.mode == kNoSession || host.mode == kDaemonDown) {
      leader_.core.session_closed(id);
      host.connected = false;
    }
    if (host.mode == kDaemonDown) leader_.core.beacon_received(id, kKeptUntil, leader_.now);
  }

  SeededRng rng_;
  Duration period_;
  Leader leader_;
  std::map<NodeId, Host> hosts_;
};

TEST(LivenessSeeds, HealthyNodesStayReadyAndEveryStatusBecomesTrue) {
  for (uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    RandomCluster cluster(seed);
    for (int i = 0; i < 300 && !HasFailure(); ++i) {
      cluster.disturb();
      cluster.step();
    }
    // A stuck stream takes longest: 7 quiet periods, and up to 6 for the answer.
    for (int i = 0; i < 4 * 15; ++i) cluster.step();
    cluster.expect_true_statuses(true);
    cluster.outlast_hold();
    cluster.expect_true_statuses(false);
  }
}

}  // namespace
}  // namespace shoal::manager
