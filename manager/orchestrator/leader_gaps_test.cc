#include "manager/orchestrator/leader_gaps.h"

#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;

class LeaderGapsTest : public HandoverTest {
 protected:
  LeaderGapsTest() {
    orchestrator_.gaps().leader_changed(true, now_);
    start({"h3"});
    pass(5);
  }

  void elect_after(Duration outage) {
    orchestrator_.step_down();
    orchestrator_.gaps().leader_changed(false, now_);
    now_ = now_ + outage;
    orchestrator_.gaps().leader_changed(true, now_);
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
};

TEST_F(LeaderGapsTest, ElectionsPauseTheWaitForAStopButDoNotRestartIt) {
  begin_endless_stop();
  for (int term = 0; term < 3; ++term) {
    pass(20);
    elect_after(seconds(100));
  }
  expect_successor_after(10 + 3 * 5);
}

TEST_F(LeaderGapsTest, TheQueueForAdmissionPausesItToo) {
  begin_endless_stop();
  for (int i = 0; i < 50; ++i) {
    orchestrator_.gaps().sessions_queued(now_);
    pass(2);
  }
  expect_successor_after(73);
}

TEST_F(LeaderGapsTest, TheLeadersOwnQueuePausesItAndAnEarlierElectionStillCounts) {
  begin_endless_stop();
  pass(10);
  elect_after(seconds(100));
  pass(5);
  orchestrator_.stops().pause([](const Task&) { return false; }, now_);
  for (int i = 0; i < 100; ++i) {
    pass(2);
    orchestrator_.stops().pause([](const Task&) { return true; }, now_);
  }
  expect_successor_after(60);
}

TEST_F(LeaderGapsTest, AWaitThatHasEndedStaysEnded) {
  begin_endless_stop();
  pass(70);
  ASSERT_EQ(count("r1 ready/running"), 1U);
  elect_after(seconds(100));
  EXPECT_EQ(propose(), 0U);
}

TEST_F(LeaderGapsTest, AClockThatIsSetBackProlongsNoLaterWait) {
  const WallTime earlier = now_ + -seconds(1000);
  EXPECT_EQ(orchestrator_.gaps().end_of_wait(earlier, seconds(70), earlier), earlier + seconds(70));
}

TEST_F(LeaderGapsTest, AFollowerKnowsSinceWhenANodeIsDown) {
  orchestrator_.step_down();
  set_state("h3", NodeState::kDown);
  now_ = now_ + (kOrphanedAfter - seconds(10));
  elect_after(kOrphanedAfter);
  pass(14);
  EXPECT_EQ(count("r1 orphaned/shutdown"), 0U);
  pass(2);
  EXPECT_EQ(count("r1 orphaned/shutdown"), 1U);
}

}  // namespace
}  // namespace shoal::manager
