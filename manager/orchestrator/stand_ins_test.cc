#include "manager/orchestrator/stand_ins.h"

#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

class StandInsTest : public HandoverTest {
 protected:
  StandInsTest() {
    web_.replicas = 6;
    web_.update.order = UpdateOrder::kStartFirst;
  }

  void lose_power() {
    start();
    for (const char* node : {"h2", "h3"}) {
      apply(UpdateNode{
          .id = id_of<NodeId>(node),
          .status = node_status(NodeState::kDown, only_condition(NodeCondition::kHeld))});
    }
    pass(3);
  }
  void boot(const std::string& node) {
    set_state(node, NodeState::kReady);
    ReportTasks ended{id_of<NodeId>(node), {}};
    for (const Task* task : store_.tasks_of_node(ended.node)) {
      TaskStatus status = task->status;
      status.state = TaskState::kFailed;
      status.at = now_;
      status.exit_code = 255;
      ended.reports.push_back({task->id, status});
    }
    apply(ended);
  }
  void expect_spread_after_boots(const Nodes& spread = {{"h1", 2}, {"h2", 2}, {"h3", 2}}) {
    boot("h2");
    boot("h3");
    EXPECT_EQ(fewest_during(100), web_.replicas);
    EXPECT_EQ(running(), spread);
    for (const TaskId& id : serving()) EXPECT_TRUE(store_.task(id)->stands_in_for.empty());
  }
  // Both replicas run on h3, and their extra tasks are assigned to h2.
  void hold_two_replicas() {
    web_.replicas = 2;
    start({"h3"});
    set_availability("h1", Availability::kPause);
    set_condition("h3", NodeState::kDown, NodeCondition::kHeld);
  }
  // h3 returns with its tasks, and later fails without a hold.
  void expect_later_replacements_to_stay() {
    for (const char* node : {"h2", "h3"}) set_state(node, NodeState::kReady);
    pass(30);
    ASSERT_EQ(running(), (Nodes{{"h3", 2}}));
    set_state("h3", NodeState::kDown);
    pass(30);
    boot("h3");
    pass(100);
    EXPECT_EQ(running(), (Nodes{{"h2", 2}}));
  }
};

TEST_F(StandInsTest, ReplicasMoveBackWithoutAGap) {
  web_.task.container = "anonymous";
  lose_power();
  EXPECT_EQ(running()["h1"], 6U);
  expect_spread_after_boots();
}

TEST_F(StandInsTest, WithStopFirstTheyMoveOneAtATime) {
  web_.update.order = UpdateOrder::kStopFirst;
  web_.update.parallelism = 0;
  lose_power();
  boot("h2");
  boot("h3");
  EXPECT_EQ(fewest_during(100), 5U);
  EXPECT_EQ(running(), (Nodes{{"h1", 2}, {"h2", 2}, {"h3", 2}}));
}

TEST_F(StandInsTest, TheOnlyServingReplicaStays) {
  web_.update.order = UpdateOrder::kStopFirst;
  web_.task.restart.delay = std::chrono::seconds(200);
  hold_two_replicas();
  pass(3);
  set_state("h3", NodeState::kDown);
  pass(3);
  fail(*store_.task(*serving().begin()));
  boot("h3");
  EXPECT_EQ(fewest_during(100), 1U);
  pass(150);
  EXPECT_EQ(running(), (Nodes{{"h3", 2}}));
}

TEST_F(StandInsTest, TheyMoveBackAfterTheHoldAnUpdateAndAnElection) {
  SetClusterSettings settings;
  settings.settings.task_history = 0;
  apply(settings);
  lose_power();
  for (const char* node : {"h2", "h3"}) set_state(node, NodeState::kDown);
  release();
  pass(40);
  orchestrator_.become_leader();
  expect_spread_after_boots();
}

TEST_F(StandInsTest, NoneStartsForANodeThatReturnsWhileItIsProposed) {
  start();
  apply(UpdateNode{.id = id_of<NodeId>("h3"),
                   .status = node_status(NodeState::kDown, only_condition(NodeCondition::kHeld))});
  const auto proposals = orchestrator_.take_proposals(now_);
  ASSERT_EQ(proposals.size(), 1U);
  boot("h3");
  apply(proposals[0].operation);
  orchestrator_.answered(proposals[0].service, true, now_);
  for (const Task* task : tasks()) EXPECT_TRUE(task->stands_in_for.empty());
  pass(20);
  EXPECT_EQ(running(), (Nodes{{"h1", 2}, {"h2", 2}, {"h3", 2}}));
}

TEST_F(StandInsTest, TheyWaitUntilTheNodeWorks) {
  lose_power();
  boot("h2");
  set_condition("h2", NodeState::kReady, NodeCondition::kNoRuntime);
  pass(100);
  EXPECT_EQ(running()["h1"], 6U);
  expect_spread_after_boots();
}

TEST_F(StandInsTest, TheyStayIfTheNodeKeepsRejectingThem) {
  lose_power();
  rejecting_ = id_of<NodeId>("h3");
  expect_spread_after_boots({{"h1", 4}, {"h2", 2}});
  EXPECT_EQ(count("r1 rejected/running"), 2U);
}

TEST_F(StandInsTest, TheyStayIfTheNodeTakesNoTasks) {
  lose_power();
  set_availability("h2", Availability::kPause);
  set_availability("h3", Availability::kDrain);
  expect_spread_after_boots({{"h1", 6}});
}

TEST_F(StandInsTest, ASingleReplicaStays) {
  web_.replicas = 1;
  start({"h3"});
  set_condition("h3", NodeState::kDown, NodeCondition::kHeld);
  pass(3);
  expect_spread_after_boots({{"h1", 1}});
}

TEST_F(StandInsTest, AnOrdinaryReplacementStays) {
  start();
  for (const char* node : {"h2", "h3"}) set_state(node, NodeState::kDown);
  pass(3);
  expect_spread_after_boots({{"h1", 6}});
}

TEST_F(StandInsTest, AWithdrawnExtraTaskMarksNoLaterReplacement) {
  hold_two_replicas();
  set_condition("h2", NodeState::kDown, NodeCondition::kHeld);
  expect_later_replacements_to_stay();
}

TEST_F(StandInsTest, AFailedExtraTaskMarksNoLaterReplacement) {
  hold_two_replicas();
  pass(3);
  for (const TaskId& id : serving()) {
    if (!store_.task(id)->stands_in_for.empty()) fail(*store_.task(id));
  }
  expect_later_replacements_to_stay();
}

TEST_F(StandInsTest, TheSuccessorsOfFailedStandInsMoveBack) {
  hold_two_replicas();
  pass(3);
  set_state("h3", NodeState::kDown);
  pass(3);
  for (const TaskId& id : serving()) fail(*store_.task(id));
  pass(30);
  ASSERT_EQ(running(), (Nodes{{"h2", 2}}));
  boot("h3");
  pass(100);
  EXPECT_EQ(running(), (Nodes{{"h3", 2}}));
}

}  // namespace
}  // namespace shoal::manager
