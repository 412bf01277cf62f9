// A project's service that is no server, and whose file says nothing about restarts.
#include "manager/orchestrator/handover_fixture.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

class ResumedTaskTest : public HandoverTest {
 protected:
  ResumedTaskTest() {
    web_.labels = {{kServerLabel, "false"}, {kResumeLabel, "true"}};
    web_.task.restart.condition = RestartCondition::kNone;
  }
  void report(const Task& task, TaskState state, TaskReason reason = {}) {
    TaskStatus status = task.status;
    status.state = state;
    status.at = now_;
    status.reason = reason;
    apply(ReportTasks{task.node_id, {{task.id, status}}});
    propose();
  }
  // Ends the running task, and returns whether it has got a successor.
  bool outlives(TaskState state, TaskReason reason = {}) {
    report(*tasks().back(), state, reason);
    pass(10);
    return !serving().empty();
  }
};

TEST_F(ResumedTaskTest, AFailureIsFinalEvenAfterADrain) {
  start({"h1"});
  EXPECT_FALSE(outlives(TaskState::kFailed));
  set_availability("h1", Availability::kDrain);
  pass(10);
  EXPECT_EQ(tasks().size(), 1U);
}

TEST_F(ResumedTaskTest, ARebootOrAStopByItsNodeBringsItBack) {
  start();
  EXPECT_TRUE(outlives(TaskState::kShutdown));
  EXPECT_TRUE(outlives(TaskState::kFailed, TaskReason::kRebooted));
  EXPECT_TRUE(outlives(TaskState::kFailed, TaskReason::kUnhealthy));
  EXPECT_FALSE(outlives(TaskState::kComplete));
}

TEST_F(ResumedTaskTest, ADrainAndALostNodeBringItBack) {
  start({"h1"});
  set_availability("h3", Availability::kPause);
  set_availability("h1", Availability::kDrain);
  pass(10);
  EXPECT_EQ(running(), (Nodes{{"h2", 1}}));
  set_availability("h3", Availability::kActive);
  set_state("h2", NodeState::kDown);
  pass(20);
  EXPECT_EQ(running(), (Nodes{{"h3", 1}}));
}

TEST_F(ResumedTaskTest, ARejectedSuccessorIsTriedAgain) {
  web_.task.placement.constraints = {"node.id==" + id_of<NodeId>("h1").str()};
  start();
  rejecting_ = id_of<NodeId>("h1");
  EXPECT_FALSE(outlives(TaskState::kShutdown));
  rejecting_ = {};
  pass(40);
  EXPECT_EQ(serving().size(), 1U);
}

TEST_F(ResumedTaskTest, ATaskThatEndedOnALostNodeDoesNotRunAgain) {
  web_.task.placement.constraints = {"node.id==" + id_of<NodeId>("h1").str()};
  start();
  const Task first = *tasks().back();
  set_state("h1", NodeState::kDown);
  pass(20);
  report(first, TaskState::kComplete);
  set_state("h1", NodeState::kReady);
  pass(20);
  EXPECT_TRUE(serving().empty());
}

TEST_F(ResumedTaskTest, AnInterruptionUsesNoAttempt) {
  web_.task.restart = {.condition = RestartCondition::kOnFailure, .most_attempts = 1};
  start();
  EXPECT_TRUE(outlives(TaskState::kShutdown));
  EXPECT_TRUE(outlives(TaskState::kFailed));
  EXPECT_TRUE(outlives(TaskState::kShutdown));
  EXPECT_FALSE(outlives(TaskState::kFailed));
}

TEST_F(ResumedTaskTest, OnlyAnUpdateStopsItsUnhealthyTaskAndThenRollsBack) {
  web_.update.on_failure = FailureAction::kRollback;
  start();
  EXPECT_TRUE(may_be_unhealthy(service(), *tasks().back()));
  release();
  EXPECT_TRUE(may_be_unhealthy(service(), *tasks().front()));
  pass(4);
  ASSERT_EQ(history().back(), "r2 running/running");
  EXPECT_FALSE(may_be_unhealthy(service(), *tasks().back()));
  report(*tasks().back(), TaskState::kFailed, TaskReason::kUnhealthy);
  pass(20);
  EXPECT_EQ(status().state, UpdateState::kRolledBack);
  ASSERT_EQ(history().back(), "r1 running/running");
  EXPECT_TRUE(may_be_unhealthy(service(), *tasks().back()));
}

}  // namespace
}  // namespace shoal::manager
