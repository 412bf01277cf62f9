// Tasks on nodes that cannot vouch for them, or cannot stop them.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

class DoubtfulTasksTest : public HandoverTest {
 protected:
  void hang(const std::string& node) {
    frozen_ = id_of<NodeId>(node);
    set_condition(node, NodeState::kReady, NodeCondition::kDiskStalled);
  }
  void cut_off(const std::string& node) {
    set_condition(node, NodeState::kDown, NodeCondition::kNoSession);
  }
  void strand(const std::string& node) {
    NodeConditions conditions = only_condition(NodeCondition::kNoSession);
    conditions.try_emplace(NodeCondition::kStranded);
    const NodeStatus stranded = node_status(NodeState::kDown, conditions);
    apply(UpdateNode{.id = id_of<NodeId>(node), .status = stranded});
  }
  void drain(const std::string& node) {
    set_availability(node, Availability::kDrain);
    propose();
  }
  void expect_successor_after(int seconds) {
    pass(seconds - 1);
    EXPECT_TRUE(serving().empty());
    pass(4);
    EXPECT_EQ(serving().size(), 1U);
    EXPECT_EQ(codes(), Lines{});
  }
};

TEST_F(DoubtfulTasksTest, AScaleDownKeepsTheTaskThatIsKnownToServe) {
  web_.replicas = 3;
  start();
  hang("h1");
  cut_off("h2");
  web_.replicas = 1;
  change();
  EXPECT_EQ(running(), (Nodes{{"h3", 1}}));
}

TEST_F(DoubtfulTasksTest, StableSlotsKeepTheirOrder) {
  web_.replicas = 3;
  web_.labels[kStableLabel] = "true";
  start();
  hang("h1");
  web_.replicas = 1;
  change();
  EXPECT_EQ(running(), (Nodes{{"h1", 1}}));
}

TEST_F(DoubtfulTasksTest, AnUpdateBeginsWithTheDoubtfulTask) {
  web_.replicas = 3;
  start();
  hang("h3");
  release();
  pass(60);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}}));
  EXPECT_EQ(count("r1 running/running"), 2U);
  pass(35);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
}

TEST_F(DoubtfulTasksTest, ADrainDoesNotRelyOnADoubtfulTask) {
  web_.replicas = 2;
  web_.update.order = UpdateOrder::kStartFirst;
  start({"h1", "h2"});
  set_availability("h3", Availability::kPause);
  cut_off("h2");
  drain("h1");
  pass(5);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}}));
}

TEST_F(DoubtfulTasksTest, ASuccessorWaitsAMinuteBeyondTheGracePeriodDespiteAnElection) {
  start({"h3"});
  hang("h3");
  drain("h3");
  pass(40);
  orchestrator_.become_leader();
  expect_successor_after(30);
}

TEST_F(DoubtfulTasksTest, ASuccessorLeavesTheNodeOfATaskThatDoesNotEnd) {
  start();
  release();
  pass();
  ASSERT_EQ(history(), (Lines{"r1 running/shutdown", "r2 ready/ready"}));
  frozen_ = tasks()[0]->node_id;
  ASSERT_EQ(tasks()[1]->node_id, frozen_);
  expect_successor_after(70);
}

TEST_F(DoubtfulTasksTest, AStartThatHangsIsReplacedAfterAMinute) {
  create(web_);
  propose();
  const Task first = *tasks()[0];
  apply(ReportTasks{first.node_id, {{first.id, {TaskState::kStarting, now_}}}});
  hang(store_.node_name(first.node_id));
  expect_successor_after(60);
}

TEST_F(DoubtfulTasksTest, AnUnhealthyTaskThatDoesNotEndIsReplaced) {
  start({"h3"});
  Task ill = *tasks()[0];
  ill.status.exit_code = kStoppingExitCode;
  apply(ReportTasks{ill.node_id, {{ill.id, ill.status}}});
  hang("h3");
  expect_successor_after(70);
}

TEST_F(DoubtfulTasksTest, LastingStorageWaitsUntilTheHostIsPoweredOff) {
  web_.labels[kStableLabel] = "false";
  web_.task.container = "/srv";
  start({"h3"});
  hang("h3");
  drain("h3");
  pass(200);
  EXPECT_TRUE(serving().empty());
  ASSERT_EQ(codes(), Lines{"stop-waiting"});
  EXPECT_THAT(orchestrator_.warnings()[0].remedy, testing::HasSubstr("power the host off"));
  set_state("h3", NodeState::kDown);
  expect_successor_after(1);
}

TEST_F(DoubtfulTasksTest, PoweringOffIsNoRemedyForATaskThatStaysWithItsData) {
  web_.task.container = "/srv";
  web_.labels["com.docker.compose.project"] = "shop";
  web_.labels["com.docker.stack.namespace"] = "shop";
  start({"h3"});
  hang("h3");
  release();
  pass(200);
  ASSERT_EQ(codes(), Lines{"stop-waiting"});
  EXPECT_THAT(orchestrator_.warnings()[0].remedy, testing::Not(testing::HasSubstr("power")));
  set_state("h3", NodeState::kDown);
  pass(200);
  EXPECT_TRUE(serving().empty());
}

TEST_F(DoubtfulTasksTest, TheStorageOfTheOldRevisionCountsToo) {
  web_.task.container = "/srv";
  start({"h3"});
  hang("h3");
  web_.task.container.clear();
  change();
  pass(200);
  EXPECT_EQ(history(), Lines{"r1 running/running"});
  EXPECT_EQ(codes(), Lines{"stop-waiting"});
}

TEST_F(DoubtfulTasksTest, ATaskLeavesAStrandedNodeOnlyForASuccessorThatServes) {
  start({"h3"});
  for (const char* node : {"h1", "h2"}) set_availability(node, Availability::kPause);
  strand("h3");
  EXPECT_EQ(fewest_during(10), 1U);
  set_availability("h1", Availability::kActive);
  EXPECT_EQ(fewest_during(3), 1U);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}}));
}

TEST_F(DoubtfulTasksTest, LastingStorageStaysOnAStrandedNode) {
  web_.task.container = "/srv";
  start({"h3"});
  strand("h3");
  pass(10);
  EXPECT_EQ(history(), Lines{"r1 running/running"});
}

}  // namespace
}  // namespace shoal::manager
