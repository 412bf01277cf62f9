// Drains, and the moves of a rebalance.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

using testing::IsEmpty;

class PlanMovesTest : public HandoverTest {
 protected:
  PlanMovesTest() { web_.update.order = UpdateOrder::kStartFirst; }

  void drain(const std::string& node) {
    set_availability(node, Availability::kDrain);
    propose();
  }
  // Asks for a move of the oldest tasks, one to each of the nodes.
  void move_to(const Lines& nodes) {
    MoveTasks op;
    for (const std::string& node : nodes) {
      op.moves.push_back({tasks().at(op.moves.size())->id, id_of<NodeId>(node)});
    }
    apply(op);
    propose();
  }
  bool is_moving() const {
    return std::ranges::any_of(serving(),
                               [&](const TaskId& id) { return !store_.task(id)->move_to.empty(); });
  }
};

TEST_F(PlanMovesTest, AStartFirstDrainStopsATaskOnlyWhenItsSuccessorServes) {
  web_.replicas = 2;
  start({"h2"});
  drain("h2");
  EXPECT_EQ(count("r1 assigned/running"), 2U) << "all tasks move at the same time";
  EXPECT_EQ(fewest_during(5), 2U);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h3", 1}}));
  EXPECT_EQ(count("r1 shutdown/shutdown"), 2U);
  EXPECT_EQ(status().state, UpdateState::kNone);
}

TEST_F(PlanMovesTest, AStopFirstDrainPreparesTheSuccessor) {
  web_.update.order = UpdateOrder::kStopFirst;
  start({"h2"});
  slow_to_stop_ = true;
  drain("h2");
  pass(10);
  EXPECT_EQ(history(), (Lines{"r1 running/shutdown", "r1 ready/ready"}));
}

TEST_F(PlanMovesTest, TheLastServingReplicaStaysUntilTheRemedyIsFollowed) {
  web_.task.placement.constraints = {"node.hostname==h2"};
  start();
  drain("h2");
  EXPECT_EQ(fewest_during(60), 1U);
  EXPECT_EQ(codes(), Lines{"drain-waiting"});
  web_.update.order = UpdateOrder::kStopFirst;
  change();
  pass(2);
  EXPECT_THAT(serving(), IsEmpty());
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(PlanMovesTest, ADrainDoesNotWaitForRoomWhileOtherReplicasServe) {
  web_.replicas = 3;
  web_.task.placement.most_per_node = 1;
  start();
  drain("h2");
  pass(2);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h3", 1}}));
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(PlanMovesTest, ADrainOutlastsFailingSuccessors) {
  web_.task.placement.constraints = {"node.hostname!=h1"};
  start({"h2"});
  rejecting_ = id_of<NodeId>("h3");
  drain("h2");
  EXPECT_EQ(fewest_during(60), 1U);
  EXPECT_EQ(codes(), Lines{"drain-waiting"});
  rejecting_ = NodeId();
  EXPECT_EQ(fewest_during(40), 1U);
  EXPECT_EQ(running(), (Nodes{{"h3", 1}}));
}

TEST_F(PlanMovesTest, ActivatingTheNodeAgainKeepsTheOldTask) {
  start({"h2"});
  const std::set<TaskId> before = serving();
  drain("h2");
  set_availability("h2", Availability::kActive);
  propose();
  pass(3);
  EXPECT_EQ(serving(), before);
  EXPECT_EQ(tasks().size(), 1U);
}

TEST_F(PlanMovesTest, ARebalanceFollowsOrderParallelismAndDelay) {
  web_.replicas = 3;
  web_.update.delay = std::chrono::seconds(10);
  start({"h1"});
  move_to({"h3", "h3"});
  EXPECT_EQ(fewest_during(9), 3U);
  EXPECT_EQ(running(), (Nodes{{"h1", 2}, {"h3", 1}}));
  EXPECT_EQ(fewest_during(5), 3U);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h3", 2}}));
  EXPECT_FALSE(is_moving());
  EXPECT_EQ(status().state, UpdateState::kNone);
}

TEST_F(PlanMovesTest, AStopFirstRebalanceIsNotARestart) {
  web_.replicas = 3;
  web_.update.order = UpdateOrder::kStopFirst;
  web_.task.restart.condition = RestartCondition::kNone;
  start({"h1"});
  move_to({"h2", "h3"});
  EXPECT_EQ(fewest_during(10), 2U);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
}

TEST_F(PlanMovesTest, AMoveToAnUnsuitableNodeIsCanceled) {
  start({"h1"});
  set_availability("h3", Availability::kPause);
  move_to({"h3"});
  EXPECT_FALSE(is_moving());
  EXPECT_EQ(history(), Lines{"r1 running/running"});
}

TEST_F(PlanMovesTest, AnUpdateCancelsTheRebalance) {
  web_.replicas = 3;
  start({"h1"});
  move_to({"h2", "h3"});
  web_.task.placement.constraints = {"node.hostname==mistyped"};
  change();
  EXPECT_FALSE(is_moving());
}

TEST_F(PlanMovesTest, AFailedSuccessorCancelsTheRebalance) {
  web_.replicas = 3;
  start({"h1"});
  const std::set<TaskId> before = serving();
  rejecting_ = id_of<NodeId>("h2");
  move_to({"h2", "h2"});
  pass(30);
  EXPECT_FALSE(is_moving());
  EXPECT_EQ(serving(), before);
  EXPECT_EQ(count("r1 rejected/running"), 1U);
}

TEST_F(PlanMovesTest, ADrainKeepsATaskWhoseSuccessorHasJustGotANode) {
  web_.replicas = 2;
  start({"h1", "h2"});
  set_availability("h3", Availability::kPause);
  set_availability("h1", Availability::kDrain);
  drain("h2");
  pass(2);
  set_availability("h1", Availability::kActive);
  EXPECT_EQ(fewest_during(5), 2U);
  EXPECT_EQ(running(), (Nodes{{"h1", 2}}));
}

TEST_F(PlanMovesTest, ASecondRebalanceWaitsForTheMoveOfTheFirst) {
  web_.replicas = 2;
  web_.update.order = UpdateOrder::kStopFirst;
  start({"h1"});
  slow_to_stop_ = true;
  move_to({"h2"});
  pass(2);
  apply(MoveTasks{{{*serving().begin(), id_of<NodeId>("h3")}}});
  EXPECT_EQ(fewest_during(5), 1U);
  slow_to_stop_ = false;
  EXPECT_EQ(fewest_during(10), 1U);
  EXPECT_EQ(running(), (Nodes{{"h2", 1}, {"h3", 1}}));
}

}  // namespace
}  // namespace shoal::manager
