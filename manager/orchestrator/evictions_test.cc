// Evictions that are undone, extra tasks for held nodes, and the pace of replacements.
#include "manager/orchestrator/handover_fixture.h"
#include "manager/store/revocable.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

class EvictionTest : public HandoverTest {
 protected:
  void lose(const std::string& node) {
    set_state(node, NodeState::kDown);
    propose();
  }
  void hold(const std::string& node) {
    const NodeStatus held =
        node_status(NodeState::kDown, only_condition(NodeCondition::kHeld, now_));
    apply(UpdateNode{.id = id_of<NodeId>(node), .status = held});
    propose();
  }
  void bring_back(const std::string& node) {
    set_state(node, NodeState::kReady);
    propose();
  }
  void pin() { web_.task.placement.constraints = {"node.hostname==h3"}; }
  // Returns the tasks that served before h3 was lost for a while.
  std::set<TaskId> start_and_lose_h3() {
    start({"h3"});
    std::set<TaskId> before = serving();
    EXPECT_FALSE(before.empty());
    lose("h3");
    pass(20);
    return before;
  }
  void expect_kept(const std::set<TaskId>& before) {
    EXPECT_TRUE(serving().empty());
    bring_back("h3");
    pass(10);
    EXPECT_EQ(serving(), before);
    EXPECT_EQ(history(), Lines{"r1 running/running"});
  }
  void expect_stopped(const std::set<TaskId>& before) {
    bring_back("h3");
    pass(10);
    for (const TaskId& id : before) {
      const Task* task = store_.task(id);
      EXPECT_TRUE(task == nullptr || task->is_over());
    }
  }
};

TEST_F(EvictionTest, APinnedTaskIsKeptWithItsAddressesInOneCommand) {
  pin();
  const std::set<TaskId> before = start_and_lose_h3();
  EXPECT_EQ(history(), (Lines{"r1 running/shutdown", "r1 pending/running"}));
  const Endpoint endpoint = *store_.endpoints_of_task(*before.begin()).at(0);
  bring_back("h3");
  now_ = now_ + kReturnReportTime;
  EXPECT_EQ(propose(), 1U);
  EXPECT_EQ(history(), Lines{"r1 running/running"});
  EXPECT_EQ(*store_.endpoints_of_task(*before.begin()).at(0), endpoint);
}

TEST_F(EvictionTest, AGlobalTaskIsKept) {
  web_.mode = ServiceMode::kGlobal;
  pin();
  expect_kept(start_and_lose_h3());
}

TEST_F(EvictionTest, ATaskThatIsNeverRestartedIsKeptAlsoByANewLeader) {
  web_.task.restart.condition = RestartCondition::kNone;
  const std::set<TaskId> before = start_and_lose_h3();
  orchestrator_.become_leader();
  expect_kept(before);
}

TEST_F(EvictionTest, AStableSlotIsKeptEveryTime) {
  web_.labels["shoal.stable"] = "true";
  const std::set<TaskId> before = start_and_lose_h3();
  expect_kept(before);
  lose("h3");
  pass(20);
  expect_kept(before);
}

TEST_F(EvictionTest, AReplacedTaskIsStopped) {
  const std::set<TaskId> before = start_and_lose_h3();
  EXPECT_FALSE(is_revocable(*store_.task(*before.begin())));
  expect_stopped(before);
  EXPECT_EQ(serving().size(), 1U);
}

TEST_F(EvictionTest, AnUpdateMakesTheStopFinal) {
  pin();
  const std::set<TaskId> before = start_and_lose_h3();
  release();
  expect_stopped(before);
  EXPECT_EQ(count("r2 running/running"), 1U);
}

TEST_F(EvictionTest, ADrainMakesTheStopFinal) {
  pin();
  const std::set<TaskId> before = start_and_lose_h3();
  set_availability("h3", Availability::kDrain);
  pass();
  set_availability("h3", Availability::kActive);
  expect_stopped(before);
}

TEST_F(EvictionTest, ScalingDownMakesTheStopFinal) {
  pin();
  const std::set<TaskId> before = start_and_lose_h3();
  web_.replicas = 0;
  change();
  expect_stopped(before);
}

TEST_F(EvictionTest, ATaskThatEndedMeanwhileIsReplacedWithoutTheRestartDelay) {
  pin();
  web_.task.restart.delay = std::chrono::hours(1);
  const std::set<TaskId> before = start_and_lose_h3();
  bring_back("h3");
  fail(*store_.task(*before.begin()));
  pass(2);
  EXPECT_EQ(history(), (Lines{"r1 failed/shutdown", "r1 running/running"}));
}

TEST_F(EvictionTest, TheStoreRefusesToKeepATaskWhoseSuccessorMayRun) {
  pin();
  const TaskId old = *start_and_lose_h3().begin();
  const TaskId next = tasks().back()->id;
  apply(ChangeTasks{service().id, 1, {{next, 1, 1, id_of<NodeId>("h1")}}});
  const ChangeTasks keep{.service = service().id, .remove = {next}, .keep = {old}};
  EXPECT_FALSE(run(keep).answer.ok());
  EXPECT_EQ(store_.task(old)->desired, TaskState::kShutdown);
}

TEST_F(EvictionTest, ExtraTasksCoverForHeldNodesUntilTheyHaveReported) {
  web_.replicas = 3;
  start();
  const std::set<TaskId> before = serving();
  hold("h2");
  hold("h3");
  pass(30);
  EXPECT_EQ(running(), (Nodes{{"h1", 3}, {"h2", 1}, {"h3", 1}}));
  bring_back("h2");
  bring_back("h3");
  pass(3);
  EXPECT_EQ(serving().size(), 5U);
  pass(5);
  EXPECT_EQ(serving(), before);
  EXPECT_EQ(tasks().size(), 3U);
}

TEST_F(EvictionTest, AnExtraTaskStaysOnlyUntilTheNodeOfItsLostOriginalReturns) {
  web_.replicas = 3;
  start();
  hold("h2");
  hold("h3");
  pass(3);
  lose("h2");
  bring_back("h3");
  fail(*store_.tasks_of_node(id_of<NodeId>("h3")).at(0));
  pass(20);
  EXPECT_EQ(running(), (Nodes{{"h1", 2}, {"h3", 1}}));
  EXPECT_EQ(tasks().size(), 6U);
}

TEST_F(EvictionTest, TheFirstNodeToReturnGetsNoExtraTasksForTwoHeartbeats) {
  web_.replicas = 2;
  web_.task.placement.constraints = {"node.hostname!=h1"};
  start();
  set_availability("h3", Availability::kPause);
  hold("h2");
  hold("h3");
  bring_back("h2");
  pass(9);
  EXPECT_EQ(running(), (Nodes{{"h2", 1}, {"h3", 1}}));
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h2", 2}, {"h3", 1}}));
}

TEST_F(EvictionTest, ASingleReplicaDoesNotGoBack) {
  start({"h3"});
  const std::set<TaskId> before = serving();
  hold("h3");
  pass(3);
  const std::set<TaskId> extra = serving();
  EXPECT_EQ(extra.size(), 1U);
  expect_stopped(before);
  EXPECT_EQ(serving(), extra);
}

TEST_F(EvictionTest, AnUpdateDuringAHoldEndsWithOneTaskInEachSlot) {
  web_.replicas = 3;
  start();
  hold("h3");
  pass(3);
  release();
  pass(40);
  bring_back("h3");
  pass(10);
  EXPECT_EQ(count("r2 running/running"), 3U);
  EXPECT_EQ(serving().size(), 3U);
}

class NoExtraTest : public EvictionTest {
 protected:
  void TearDown() override {
    start({"h3"});
    const Lines before = history();
    hold("h3");
    pass(10);
    EXPECT_EQ(history(), before);
  }
};

TEST_F(NoExtraTest, ForAStableService) { web_.labels["shoal.stable"] = "true"; }
TEST_F(NoExtraTest, WithoutRestarts) { web_.task.restart.condition = RestartCondition::kNone; }
TEST_F(NoExtraTest, WithAWritableMount) { web_.task.container = "data"; }
TEST_F(NoExtraTest, WithASoleReplicasAnonymousVolume) { web_.task.container = "anonymous"; }
TEST_F(NoExtraTest, ForAJob) { web_.mode = ServiceMode::kReplicatedJob; }
TEST_F(NoExtraTest, WithoutASuitableNode) { pin(); }

TEST_F(EvictionTest, ExtraTasksTakeOnlyRoomToSpare) {
  web_.replicas = 30;
  start({"h1"});
  web_.replicas = 34;
  change();
  pass(3);
  ASSERT_EQ(running(), (Nodes{{"h1", 30}, {"h2", 2}, {"h3", 2}}));
  hold("h2");
  hold("h3");
  pass(10);
  EXPECT_EQ(serving().size(), 34U);
}

TEST_F(EvictionTest, ReplacementsArePacedByWhatTheNodesStart) {
  web_.replicas = 60;
  start({"h3"});
  lose("h3");
  EXPECT_EQ(count("r1 assigned/running"), 2 * kMinStarts);
  now_ = now_ + std::chrono::seconds(10);
  propose();
  EXPECT_EQ(count("r1 assigned/running"), 2 * kMinStarts);
  // Tasks that are stuck do not hold up the others for ever.
  now_ = now_ + kSlowStart;
  propose();
  EXPECT_EQ(count("r1 assigned/running"), 4 * kMinStarts);
  pass(3);
  EXPECT_EQ(running(), (Nodes{{"h1", 30}, {"h2", 30}}));
}

}  // namespace
}  // namespace shoal::manager
