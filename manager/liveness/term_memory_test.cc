// The memory is tested through Liveness, on a manager that sometimes leads and sometimes follows.
#include <gtest/gtest.h>

#include "manager/liveness/liveness.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;

// The tests are about node x. Node m is the manager, and node w is a healthy witness.
class TermMemoryTest : public testing::Test {
 protected:
  TermMemoryTest() {
    store_status({NodeState::kReady, ""});
    core_.settings_loaded();
  }

  void store_status(const NodeStatus& status) {
    store_ = Store();
    store_.load(Cluster());
    for (const NodeId& id : {m_, w_})
      store_.load(Node{.id = id, .status = {NodeState::kReady, ""}});
    store_.load(Node{.id = x_, .status = status});
    EXPECT_TRUE(store_.finish_load(1).ok());
  }
  void store_down(NodeCondition condition, int ends_in = 0) {
    store_status(
        node_status(NodeState::kDown, only_condition(condition, wall() + seconds(ends_in))));
  }
  WallTime wall() const { return WallTime() + (now_ - Instant()); }
  const Node& x() const { return *store_.node(x_); }
  bool is_lost() const { return x().status.state == NodeState::kDown && !is_cut_off(x()); }

  void outage(int length) {
    core_.clear();
    core_.memory().leader_changed(false, now_);
    now_ = now_ + seconds(length);
  }
  void follow(int length) {
    core_.clear();
    core_.memory().leader_changed(true, now_);
    for (; length > 0; --length, now_ = now_ + seconds(1)) core_.memory().observe(failed_, now_);
  }
  // Leads until x gets another state or other conditions. Returns the seconds until then, or -1.
  int lead(int length = 1000) {
    follow(0);
    core_.set_clock(now_, wall());
    for (const Node* node : store_.nodes()) core_.watch(*node, now_);
    const auto verdict = [this] {
      return std::tuple(x().status.state, is_lost(), is_stranded(x()));
    };
    const auto before = verdict();
    for (int elapsed = 0; elapsed < length; ++elapsed, now_ = now_ + seconds(1)) {
      for (const NodeId& node : {m_, w_}) core_.session_opened(node, now_);
      core_.memory().observe(failed_, now_);
      core_.tick(now_);
      for (const NodeId& node : core_.take_pings(now_)) {
        if (gossiping_.contains(node)) core_.gossip_received(node, now_);
      }
      if (!core_.take_inquiry().empty() && witnessed_) core_.witness_reported(x_, {now_});
      if (const auto status = core_.status_update(x())) store_status(*status);
      if (verdict() != before) return elapsed;
    }
    return -1;
  }

  const NodeId m_{std::string(kIdLength, 'm')};
  const NodeId w_{std::string(kIdLength, 'w')};
  const NodeId x_{std::string(kIdLength, 'x')};
  std::vector<NodeId> failed_{x_};
  std::set<NodeId> gossiping_{w_};
  bool witnessed_ = false;
  Store store_;
  Liveness core_{store_, m_};
  Instant now_{1'000'000'000'000};
};

TEST_F(TermMemoryTest, AFailedNodeIsLostTwoPeriodsAfterGossipsVerdictWhoeverLeads) {
  follow(3);
  outage(20);
  EXPECT_EQ(lead(), 7);
  EXPECT_TRUE(is_lost());
}

TEST_F(TermMemoryTest, EachLeaderProbesForAPeriod) {
  store_down(NodeCondition::kDaemonDown);
  for (int term = 0; term < 20; ++term) ASSERT_EQ(lead(4), -1);
  EXPECT_EQ(lead(), 5);
  EXPECT_TRUE(is_lost());
}

TEST_F(TermMemoryTest, AWitnessOutranksTheMemory) {
  follow(12);
  witnessed_ = true;
  EXPECT_EQ(lead(), 30);
  EXPECT_TRUE(is_cut_off(x()));
}

TEST_F(TermMemoryTest, ALeaderThatHearsNoWitnessDistrustsItsGossip) {
  follow(12);
  gossiping_.clear();
  EXPECT_EQ(lead(), 30);
}

TEST_F(TermMemoryTest, ANodeThatWorkedWithoutGossipGetsTheFullTime) {
  follow(20);
  EXPECT_EQ(lead(), 30);
}

TEST_F(TermMemoryTest, EveryNodeGetsTheFullTimeAfterALongOutage) {
  follow(12);
  outage(60);
  EXPECT_EQ(lead(), 30);
}

TEST_F(TermMemoryTest, TheWaitsForASessionAddUpUntilAnotherLeaderHasJudged) {
  failed_.clear();
  gossiping_.insert(x_);
  ASSERT_EQ(lead(25), -1);
  follow(40);
  ASSERT_EQ(lead(16), -1);
  follow(16);
  EXPECT_EQ(lead(), 15);
  EXPECT_TRUE(is_cut_off(x()));
}

TEST_F(TermMemoryTest, ShortTermsStrandANodeButAnOutageDoesNotCount) {
  failed_.clear();
  gossiping_.insert(x_);
  store_down(NodeCondition::kNoSession, 100);
  follow(10);
  outage(500);
  for (int term = 0; term < 4; ++term) ASSERT_EQ(lead(20), -1);
  EXPECT_EQ(lead(20), 10);
  EXPECT_TRUE(is_stranded(x()));
}

TEST_F(TermMemoryTest, AnOutageProlongsAHold) {
  store_down(NodeCondition::kHeld, 30);
  follow(10);
  outage(500);
  EXPECT_EQ(lead(), 20);
}

TEST_F(TermMemoryTest, AHoldEndsEarlyDespiteShortTermsButOnlyAfterAProbe) {
  store_down(NodeCondition::kHeld, 300);
  follow(29);
  EXPECT_EQ(lead(), 8);
}

TEST_F(TermMemoryTest, AHoldThatExpiredWhileTheManagersWereOffBeginsAgain) {
  store_down(NodeCondition::kHeld, -100);
  const WallTime start = wall();
  ASSERT_EQ(lead(29), -1);
  EXPECT_EQ(x().status.conditions.at(NodeCondition::kHeld), start + kDefaultEvictionHold);
}

}  // namespace
}  // namespace shoal::manager
