#include "manager/orchestrator/leader_time.h"

#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;

class LeaderTimeTest : public HandoverTest {
 protected:
  LeaderTimeTest() {
    orchestrator_.set_leader_time({[this](WallTime now) { return now - WallTime() - outages_; }});
    start({"h3"});
    pass(5);
  }

  void elect_after(Duration outage) {
    orchestrator_.step_down();
    now_ = now_ + outage;
    outages_ += outage;
    orchestrator_.become_leader();
  }
  // The node reports no hang, and its task gets 70 seconds.
  void begin_endless_stop() {
    frozen_ = id_of<NodeId>("h3");
    set_availability("h3", Availability::kDrain);
    propose();
  }
  void expect_successor_after(int wait) {
    pass(wait - 1);
    EXPECT_TRUE(serving().empty());
    pass(4);
    EXPECT_EQ(serving().size(), 1U);
  }

  Duration outages_{};
};

TEST_F(LeaderTimeTest, ElectionsPauseTheWaitForAStopButDoNotRestartIt) {
  begin_endless_stop();
  for (int term = 0; term < 3; ++term) {
    pass(20);
    elect_after(seconds(100));
  }
  expect_successor_after(10);
}

TEST_F(LeaderTimeTest, TheLeadersOwnQueuePausesItAndAnEarlierElectionStillCounts) {
  begin_endless_stop();
  pass(10);
  elect_after(seconds(100));
  pass(5);
  orchestrator_.stops().pause(nullptr, now_);
  for (int i = 0; i < 100; ++i) {
    pass(2);
    orchestrator_.stops().pause([](const Task&) { return true; }, now_);
  }
  expect_successor_after(55);
}

TEST_F(LeaderTimeTest, AWaitThatHasEndedStaysEnded) {
  begin_endless_stop();
  pass(70);
  ASSERT_EQ(count("r1 ready/running"), 1U);
  elect_after(seconds(100));
  EXPECT_EQ(propose(), 0U);
}

TEST_F(LeaderTimeTest, AFollowerKnowsSinceWhenANodeIsDown) {
  orchestrator_.step_down();
  set_state("h3", NodeState::kDown);
  now_ = now_ + (kOrphanedAfter - seconds(10));
  elect_after(kOrphanedAfter);
  pass(9);
  EXPECT_EQ(count("r1 orphaned/shutdown"), 0U);
  pass(2);
  EXPECT_EQ(count("r1 orphaned/shutdown"), 1U);
}

}  // namespace
}  // namespace shoal::manager
