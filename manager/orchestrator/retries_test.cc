// Where and when a slot is tried again after a task has failed, or after its node gave it up.
#include "manager/orchestrator/handover_fixture.h"
#include "manager/orchestrator/restart_policy.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;

class RetriesTest : public HandoverTest {
 protected:
  const Task& newest() const { return *tasks().back(); }
  std::string newest_node() const { return store_.node_name(newest().node_id); }
  void wait(Duration time) {
    now_ = now_ + time;
    propose();
  }
  void end_newest(TaskStatus status) {
    status.at = now_;
    apply(ReportTasks{newest().node_id, {{newest().id, std::move(status)}}});
  }
  void give_up_newest() {
    end_newest({.state = TaskState::kRejected, .reason = TaskReason::kGivenUp});
    propose();
  }
  // Returns the number of tasks.
  int give_up_for_a_minute() {
    int given_up = 0;
    for (int i = 0; i < 600; ++i) {
      wait(milliseconds(100));
      if (newest().is_over()) continue;
      give_up_newest();
      ++given_up;
    }
    return given_up;
  }
  void hang(const std::string& node) {
    const NodeConditions hung = only_condition(NodeCondition::kRuntimeHung);
    apply(UpdateNode{.id = id_of<NodeId>(node), .status = node_status(NodeState::kReady, hung)});
  }
};

TEST_F(RetriesTest, ANewLeaderTriesEveryOtherNodeFirst) {
  start();
  Lines nodes;
  for (int i = 0; i < 4; ++i) {
    nodes.push_back(newest_node());
    end_newest({TaskState::kFailed});
    orchestrator_.become_leader();
    pass(7);
  }
  EXPECT_EQ(nodes, (Lines{"h1", "h2", "h3", "h1"}));
}

TEST_F(RetriesTest, TheOnlyNodeThatFitsIsTriedAgain) {
  web_.task.placement.constraints = {"node.hostname==h2"};
  start();
  fail(newest());
  pass(7);
  EXPECT_EQ(running(), (Nodes{{"h2", 1}}));
}

TEST_F(RetriesTest, AFailureAfterALongRunKeepsTheSpread) {
  web_.replicas = 3;
  start();
  wait(Scheduler::kFailuresWithin);
  fail(newest());
  pass(7);
  EXPECT_EQ(running().size(), 3U);
  fail(newest());
  pass(7);
  EXPECT_EQ(running().size(), 2U) << "the second failure moves the task";
}

TEST_F(RetriesTest, ASlotStartsAtMostTwiceASecond) {
  web_.task.restart.delay = Duration::zero();
  start();
  fail(newest());
  EXPECT_EQ(newest().desired, TaskState::kRunning) << "a task that ran for long restarts at once";
  for (const TaskState end : {TaskState::kComplete, TaskState::kFailed}) {
    end_newest({.state = end, .running_at = end == TaskState::kComplete ? now_ : WallTime()});
    wait(kMinRestartInterval - milliseconds(1));
    EXPECT_EQ(newest().desired, TaskState::kReady);
    wait(milliseconds(1));
    EXPECT_EQ(newest().desired, TaskState::kRunning);
  }
}

TEST_F(RetriesTest, ATaskThatWasGivenUpIsNoFailure) {
  web_.task.restart = {RestartCondition::kNone, seconds(60), 1};
  start();
  release();
  for (int i = 0; i < 2; ++i) {
    const std::string node = newest_node();
    wait(seconds(10));
    give_up_newest();
    EXPECT_EQ(newest().status.state, TaskState::kAssigned);
    EXPECT_NE(newest_node(), node);
    EXPECT_EQ(newest().attempt, 0U);
  }
  pass(10);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
  EXPECT_EQ(count("r2 running/running"), 1U);
}

TEST_F(RetriesTest, GivingUpAReadyTaskDoesNotShortenTheRestartDelay) {
  web_.task.restart.delay = seconds(30);
  start();
  fail(newest());
  pass(5);
  give_up_newest();
  pass(24);
  EXPECT_TRUE(serving().empty());
  pass(2);
  EXPECT_EQ(serving().size(), 1U);
  EXPECT_EQ(newest().attempt, 1U);
}

TEST_F(RetriesTest, ATaskThatAnUndoneUpdateStoppedIsReplacedAfterAnotherChange) {
  web_.task.restart.condition = RestartCondition::kNone;
  start();
  slow_to_stop_ = true;
  release();
  pass();
  ASSERT_EQ(count("r1 running/shutdown"), 1U);
  web_.task.image.pop_back();
  change();
  web_.update.parallelism = 2;
  change();
  slow_to_stop_ = false;
  pass(5);
  EXPECT_EQ(serving().size(), 1U);
}

TEST_F(RetriesTest, ASuccessorWaitsUntilItsOnlyNodeIsSound) {
  web_.task.placement.constraints = {"node.hostname==h2"};
  for (const ServiceMode mode : {ServiceMode::kReplicated, ServiceMode::kGlobal}) {
    web_.mode = mode;
    create(web_);
    propose();
    hang("h2");
    give_up_newest();
    pass(60);
    EXPECT_EQ(history(), (Lines{"r1 rejected/running", "r1 pending/running"}));
    EXPECT_THAT(newest().status.message, HasSubstr("containerd does not answer"));
    set_state("h2", NodeState::kReady);
    pass(2);
    EXPECT_EQ(running(), (Nodes{{"h2", 1}}));
    apply(RemoveService{service().id});
    pass(2);
  }
}

TEST_F(RetriesTest, ANodeThatKeepsGivingUpGetsTasksEverMoreSlowly) {
  web_.task.placement.constraints = {"node.hostname==h2"};
  create(web_);
  const int given_up = give_up_for_a_minute();
  EXPECT_GE(given_up, 5);
  EXPECT_LE(given_up, 10);
}

TEST_F(RetriesTest, NodesThatGiveUpInTurnGetTasksEverMoreSlowly) {
  create(web_);
  EXPECT_LE(give_up_for_a_minute(), 10);
}

TEST_F(RetriesTest, AnUpdateWaitsForAnExhaustedNodeAndSaysSo) {
  web_.task.placement.constraints = {"node.hostname==h2"};
  start();
  release();
  EXPECT_LE(give_up_for_a_minute(), 10);
  EXPECT_EQ(count("r1 running/running"), 1U);
  EXPECT_THAT(status().message, HasSubstr("waiting for task web.1: "));
  pass(40);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
}

TEST_F(RetriesTest, ATaskWaitsForAHungNodeWithItsDataUntilThatIsDrained) {
  web_.labels[kStableLabel] = "false";
  web_.task.container = "data";
  start({"h3"});
  hang("h3");
  fail(newest());
  pass(30);
  EXPECT_THAT(newest().status.message, HasSubstr("drain the node"));
  set_availability("h3", Availability::kDrain);
  pass(2);
  EXPECT_EQ(serving().size(), 1U);
}

TEST_F(RetriesTest, AnUpdateLeavesATaskWithDataOnAHungNodeForLater) {
  web_.labels[kStableLabel] = "false";
  web_.task.container = "data";
  web_.replicas = 3;
  start();
  hang("h1");
  release();
  pass(20);
  EXPECT_EQ(count("r1 running/running"), 1U);
  EXPECT_THAT(status().message, HasSubstr("web.1: the disk or containerd of its node"));
  set_state("h1", NodeState::kReady);
  pass(10);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
}

}  // namespace
}  // namespace shoal::manager
