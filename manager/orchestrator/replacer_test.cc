// Ready successors, and the fallback from start-first to stop-first.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

using ReplacerTest = HandoverTest;

TEST_F(ReplacerTest, ASuccessorIsReadyWhileTheOldTaskStops) {
  start();
  slow_to_stop_ = true;
  release();
  EXPECT_EQ(history(), (Lines{"r1 running/running", "r2 assigned/ready"}));
  pass(40);
  EXPECT_EQ(history(), (Lines{"r1 running/shutdown", "r2 ready/ready"}));
  EXPECT_EQ(status().message, "update in progress; waiting for task web.1 to stop");
  slow_to_stop_ = false;
  pass(7);
  EXPECT_EQ(history(), (Lines{"r1 shutdown/shutdown", "r2 running/running"}));
  EXPECT_EQ(status().message, "update completed");
}

TEST_F(ReplacerTest, ASuccessorIsReadyDuringTheRestartDelay) {
  start();
  fail(*tasks()[0]);
  pass(4);
  EXPECT_EQ(history(), (Lines{"r1 failed/running", "r1 ready/ready"}));
  orchestrator_.become_leader();
  pass(2);
  EXPECT_EQ(history(), (Lines{"r1 failed/running", "r1 running/running"}));
  EXPECT_EQ(tasks()[1]->attempt, 1U);
}

TEST_F(ReplacerTest, AnUpdateShutsDownAReadyTaskAndDoesNotWaitForItsDelay) {
  web_.task.restart.delay = std::chrono::hours(1);
  start();
  fail(*tasks()[0]);
  pass();
  release();
  pass(8);
  EXPECT_EQ(history(), (Lines{"r1 failed/running", "r1 shutdown/shutdown", "r2 running/running"}));
  EXPECT_EQ(status().state, UpdateState::kCompleted);
}

TEST_F(ReplacerTest, AReadyTaskOnALostNodeIsReplacedWithoutUsingAnAttempt) {
  start();
  fail(*tasks()[0]);
  pass();
  set_state(store_.node_name(tasks()[1]->node_id), NodeState::kDown);
  pass(6);
  ASSERT_EQ(serving().size(), 1U);
  EXPECT_EQ(store_.task(*serving().begin())->attempt, 1U);
}

TEST_F(ReplacerTest, AStoredTaskThatAnOlderNodeCouldNotPrepareIsPlaced) {
  start();
  web_.task.image += "+";
  update(web_);
  const ServiceId id = id_of<ServiceId>("web");
  ChangeTasks change{id, store_.service(id)->revision};
  PlacedTask& task = change.create.emplace_back();
  task.id = id_of<TaskId>("stored");
  task.slot = 1;
  task.ready = true;
  task.reason = TaskReason::kOlderDaemon;
  task.message = "the task is placed when it is due to start, because node h2 runs an older shoald";
  now_ = now_ + std::chrono::seconds(1);
  apply(change);
  propose();
  EXPECT_EQ(history(), (Lines{"r1 running/running", "r2 assigned/ready"}));
  pass(5);
  EXPECT_EQ(history(), (Lines{"r1 shutdown/shutdown", "r2 running/running"}));
}

TEST_F(ReplacerTest, SuccessorsKeepTheRoomOfTheOldTasksAndSoTheirVolumes) {
  web_.replicas = 2;
  web_.task.container = "data";
  web_.task.placement.most_per_node = 2;
  web_.update.parallelism = 2;
  start({"h3"});
  release();
  pass();
  release();
  pass(10);
  EXPECT_EQ(running(), (Nodes{{"h3", 2}}));
  EXPECT_EQ(count("r3 running/running"), 2U);
}

TEST_F(ReplacerTest, AReadyTaskDoesNotLeaveItsVolumeBeforeItIsDue) {
  web_.labels[kStableLabel] = "false";
  web_.task.container = "data";
  web_.task.restart.delay = std::chrono::seconds(20);
  start({"h3"});
  fail(*tasks()[0]);
  set_state("h3", NodeState::kDown);
  pass(10);
  set_state("h3", NodeState::kReady);
  pass(12);
  EXPECT_EQ(running(), (Nodes{{"h3", 1}}));
}

TEST_F(ReplacerTest, AReplicaThatIsAddedAgainWaitsForTheRoomAtItsVolume) {
  web_.task.container = "data";
  web_.ports = {kHostPort};
  web_.update.order = UpdateOrder::kStartFirst;
  start({"h3"});
  for (const uint32_t replicas : {0U, 1U}) {
    web_.replicas = replicas;
    change();
  }
  pass(3);
  EXPECT_EQ(running(), (Nodes{{"h3", 1}}));
}

TEST_F(ReplacerTest, StartFirstFallsBackWhenTheOldTaskHoldsThePort) {
  web_.mode = ServiceMode::kGlobal;
  web_.ports = {kHostPort};
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  release();
  EXPECT_EQ(serving().size(), 3U) << "the successor is prepared first";
  EXPECT_EQ(fewest_during(25), 2U);
  EXPECT_EQ(count("r2 running/running"), 3U);
  EXPECT_EQ(status().message,
            "update completed; start-first fell back to stop-first (host-mode port 8080 already in "
            "use)");
}

TEST_F(ReplacerTest, StartFirstFallsBackWhenTheOldTaskHoldsTheLastPlace) {
  web_.replicas = 3;
  web_.task.placement.most_per_node = 1;
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  release();
  EXPECT_EQ(fewest_during(25), 2U);
  EXPECT_EQ(count("r2 running/running"), 3U);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
  EXPECT_EQ(status().stop_first_reason, "replica limit of 1 reached");
}

TEST_F(ReplacerTest, StartFirstDoesNotFallBackWhileAnotherNodeHasRoom) {
  web_.replicas = 2;
  web_.ports = {kHostPort};
  web_.update.order = UpdateOrder::kStartFirst;
  web_.update.parallelism = 2;
  start();
  release();
  EXPECT_EQ(fewest_during(20), 2U);
  EXPECT_EQ(count("r2 running/running"), 2U);
  EXPECT_EQ(status().message, "update completed");
}

TEST_F(ReplacerTest, StartFirstFallsBackRatherThanLeaveAVolumeBehind) {
  web_.task.container = "data";
  web_.ports = {kHostPort};
  web_.update.order = UpdateOrder::kStartFirst;
  start({"h3"});
  release();
  pass(10);
  EXPECT_EQ(running(), (Nodes{{"h3", 1}}));
  EXPECT_THAT(status().message, HasSubstr("update completed; start-first fell back"));
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(ReplacerTest, AFallbackKeepsTheOldTaskIfItsSuccessorIsRejected) {
  web_.task.placement = {.constraints = {"node.hostname==h2"}, .most_per_node = 1};
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  release();
  const Task successor = *tasks()[1];
  apply(ReportTasks{successor.node_id, {{successor.id, {TaskState::kRejected, now_}}}});
  EXPECT_EQ(fewest_during(20), 1U);
  EXPECT_EQ(status().state, UpdateState::kPaused);
}

TEST_F(ReplacerTest, StartFirstWaitsIfStoppingTheOldTaskWouldNotHelp) {
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  web_.task.placement.constraints = {"node.hostname==mistyped"};
  change();
  EXPECT_EQ(fewest_during(20), 1U);
  EXPECT_THAT(status().message, HasSubstr("waiting for task web.1: no suitable node"));
}

TEST_F(ReplacerTest, StartFirstWaitsForTheRoomOfAnEarlierTaskThatIsStopping) {
  web_.task.placement = {.constraints = {"node.hostname!=h3"}, .most_per_node = 1};
  web_.update.order = UpdateOrder::kStartFirst;
  start({"h1"});
  slow_to_stop_ = true;
  release();
  pass(8);
  release();
  pass(5);
  EXPECT_EQ(history(), (Lines{"r1 running/shutdown", "r2 running/running"}));
  slow_to_stop_ = false;
  EXPECT_EQ(fewest_during(10), 1U);
  EXPECT_EQ(status().message, "update completed");
}

TEST_F(ReplacerTest, APendingTaskFallsBackOnceOnlyTheOldTaskHoldsTheRoomAtItsVolume) {
  web_.labels[kStableLabel] = "false";
  web_.replicas = 2;
  web_.task.container = "data";
  web_.update.order = UpdateOrder::kStartFirst;
  start({"h1"});
  for (const char* name : {"h2", "h3"}) set_availability(name, Availability::kPause);
  web_.task.placement.most_per_node = 1;
  release();
  const uint32_t waiting = tasks().back()->slot;
  const Task other = *tasks()[tasks()[0]->slot == waiting ? 1 : 0];
  for (const char* name : {"h2", "h3"}) set_availability(name, Availability::kActive);
  fail(other);
  pass(25);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
  EXPECT_EQ(count("r2 running/running"), 2U);
}

TEST_F(ReplacerTest, AnEvictedTaskIsReplacedWhenItsRestartWindowHasPassed) {
  web_.task.restart = {.delay = {}, .most_attempts = 1, .window = std::chrono::seconds(30)};
  start();
  fail(*tasks()[0]);
  pass(3);
  set_state(store_.node_name(tasks().back()->node_id), NodeState::kDown);
  pass(10);
  EXPECT_THAT(serving(), IsEmpty());
  pass(25);
  EXPECT_EQ(serving().size(), 1U);
}

TEST_F(ReplacerTest, OfTwoOutdatedTasksTheServingOneStays) {
  web_.update.order = UpdateOrder::kStartFirst;
  create(web_);
  propose();
  now_ = now_ + std::chrono::seconds(1);
  release();
  const Task newer = *tasks().back();
  apply(ReportTasks{newer.node_id, {{newer.id, {TaskState::kRunning, now_, now_}}}});
  release();
  EXPECT_EQ(serving(), std::set{newer.id});
}

}  // namespace
}  // namespace shoal::manager
