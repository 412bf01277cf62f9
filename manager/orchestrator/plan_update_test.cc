// The course and the status of an update, adopted tasks, changed files, and the runs of a job.
#include "manager/orchestrator/handover_fixture.h"
#include "manager/store/file_versions.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;
using testing::IsEmpty;

using PlanUpdateTest = HandoverTest;

// Docker's client reports success when all tasks of the new revision run.
TEST_F(PlanUpdateTest, AGlobalUpdateAlwaysShowsATaskThatDoesNotRunYet) {
  web_.mode = ServiceMode::kGlobal;
  web_.update.delay = seconds(8);
  start();
  release();
  for (int i = 0; i < 40 && count("r2 running/running") < 3; ++i) {
    EXPECT_TRUE(std::ranges::any_of(tasks(), [](const Task* task) {
      return task->revision == 2 && task->status.state < TaskState::kRunning;
    }));
    EXPECT_GE(serving().size(), 2U);
    pass();
  }
  EXPECT_EQ(count("r2 running/running"), 3U);
}

class FirstBatchTest : public HandoverTest {
 protected:
  FirstBatchTest() {
    web_.replicas = 6;
    web_.update.monitor = web_.rollback.monitor = seconds(30);
  }
  void expect_one_batch_lost(size_t batch) {
    start();
    const size_t all = serving().size();
    release();
    pass(25);
    ASSERT_EQ(count("r2 running/running"), batch);
    const std::vector<const Task*> listed = tasks();
    const Task task = **std::ranges::find_if(listed, [](const Task* each) {
      return each->revision == 2 && each->status.state == TaskState::kRunning;
    });
    TaskStatus crashed = task.status;
    crashed.state = TaskState::kFailed;
    crashed.at = now_;
    apply(ReportTasks{task.node_id, {{task.id, crashed}}});
    pass(40);
    EXPECT_EQ(status().state, UpdateState::kPaused);
    EXPECT_EQ(count("r1 running/running"), all - batch);
  }
};

TEST_F(FirstBatchTest, ACrashCostsOneReplica) { expect_one_batch_lost(1); }

TEST_F(FirstBatchTest, ACrashCostsOneBatchUnderStartFirst) {
  web_.update.parallelism = 2;
  web_.update.order = UpdateOrder::kStartFirst;
  expect_one_batch_lost(2);
}

TEST_F(FirstBatchTest, ACrashCostsOneNodeOfAGlobalService) {
  web_.mode = ServiceMode::kGlobal;
  web_.replicas = 1;
  expect_one_batch_lost(1);
}

TEST_F(FirstBatchTest, LaterBatchesDoNotWaitEvenAfterAnElection) {
  start();
  release();
  pass(29);
  orchestrator_.become_leader();
  pass();
  EXPECT_EQ(count("r2 running/running"), 1U);
  pass(25);
  EXPECT_EQ(count("r2 running/running"), 6U);
}

TEST_F(FirstBatchTest, ARollbackDoesNotWait) {
  start();
  release();
  pass(100);
  apply(UpdateService{service().id, 0, {}, true});
  pass(25);
  EXPECT_EQ(count("r1 running/running"), 6U);
}

TEST_F(PlanUpdateTest, APendingReplicaDoesNotBlockTheOthers) {
  web_.replicas = 4;
  web_.task.placement.most_per_node = 1;
  start();
  for (const UpdateOrder order : {UpdateOrder::kStopFirst, UpdateOrder::kStartFirst}) {
    web_.update.order = order;
    release();
    EXPECT_EQ(fewest_during(30), 2U);
    EXPECT_EQ(count("r" + std::to_string(service().revision) + " running/running"), 3U);
    EXPECT_EQ(status().state, UpdateState::kUpdating);
    EXPECT_THAT(status().message, HasSubstr("waiting for task web.4: no suitable node"));
  }
}

TEST_F(PlanUpdateTest, AnAddedReplicaTakesNoTurn) {
  web_.replicas = 2;
  web_.update.delay = seconds(100);
  start();
  web_.replicas = 3;
  release();
  pass(50);
  EXPECT_EQ(count("r2 running/running"), 2U);
  EXPECT_EQ(count("r1 running/running"), 1U);
}

TEST_F(PlanUpdateTest, TheDelayHoldsWithoutAHistory) {
  SetClusterSettings settings;
  settings.settings.task_history = 0;
  apply(settings);
  web_.replicas = 2;
  web_.update.delay = seconds(20);
  start();
  release();
  pass(20);
  EXPECT_EQ(count("r2 running/running"), 1U);
  pass(30);
  EXPECT_EQ(history(), (Lines{"r2 running/running", "r2 running/running"}));
}

TEST_F(PlanUpdateTest, APauseAndARollbackNameTheFailedTask) {
  start();
  release();
  pass(2);
  TaskId failed = tasks().back()->id;
  fail(*tasks().back());
  EXPECT_EQ(status().message,
            "update paused due to failure or early termination of task " + failed.str());
  EXPECT_EQ(status().completed_at, WallTime());

  web_.update.on_failure = FailureAction::kRollback;
  release();
  pass(3);
  failed = tasks().back()->id;
  fail(*tasks().back());
  EXPECT_EQ(status().message,
            "update rolled back due to failure or early termination of task " + failed.str());
  pass(2);
  failed = tasks().back()->id;
  fail(*tasks().back());
  EXPECT_EQ(status().message,
            "rollback paused due to failure or early termination of task " + failed.str());
}

TEST_F(PlanUpdateTest, AnEarlyExitWithZeroIsASuccessOnlyInAComposeProject) {
  web_.replicas = 1;
  web_.task.restart.condition = RestartCondition::kOnFailure;
  start();
  for (const UpdateState expected : {UpdateState::kPaused, UpdateState::kCompleted}) {
    release();
    pass(30);
    release();
    pass(3);
    const Task& task = *tasks().back();
    ASSERT_EQ(task.status.state, TaskState::kRunning);
    TaskStatus exited = task.status;
    exited.state = TaskState::kComplete;
    exited.at = now_;
    apply(ReportTasks{task.node_id, {{task.id, exited}}});
    pass(2);
    EXPECT_EQ(status().state, expected);
    web_.labels["com.docker.compose.project"] = "shop";
  }
}

TEST_F(PlanUpdateTest, AChangeOfPlacementKeepsTheTasksThatQualify) {
  web_.replicas = 3;
  start();
  const std::set<TaskId> before = serving();
  web_.task.placement = {{"node.labels.out!=yes"}, {"node.labels.zone"}, 1, {}};
  change();
  pass(10);
  EXPECT_EQ(serving(), before);
  EXPECT_EQ(history(), Lines(3, "r2 running/running"));
  EXPECT_EQ(status().state, UpdateState::kNone);

  web_.task.placement = {.constraints = {"node.hostname!=h3"}};
  change();
  pass(10);
  EXPECT_EQ(tasks().size(), 4U);
  EXPECT_FALSE(running().contains("h3"));
  EXPECT_EQ(status().state, UpdateState::kCompleted);
}

TEST_F(PlanUpdateTest, ALowerMaximumPerNodeReplacesOnlyTheSurplus) {
  web_.replicas = 3;
  start({"h1"});
  web_.task.placement.most_per_node = 2;
  change();
  pass(10);
  EXPECT_EQ(running()["h1"], 2U);
  EXPECT_EQ(tasks().size(), 4U);
}

TEST_F(PlanUpdateTest, ALowerMaximumPerNodeStopsNoTaskThatHasNowhereToGo) {
  web_.replicas = 2;
  web_.task.placement.constraints = {"node.hostname==h2"};
  start();
  web_.task.placement.most_per_node = 1;
  change();
  pass(10);
  EXPECT_EQ(history(), Lines(2, "r2 running/running"));
  EXPECT_EQ(status().state, UpdateState::kNone);
}

TEST_F(PlanUpdateTest, AResumedUpdateDoesNotCountTheFailuresBeforeIt) {
  web_.update.order = UpdateOrder::kStartFirst;
  web_.task.restart.condition = RestartCondition::kNone;
  start();
  release();
  fail(*tasks().back());
  ASSERT_EQ(status().state, UpdateState::kPaused);
  pass();
  web_.update.order = UpdateOrder::kStopFirst;
  change();
  pass(3);
  EXPECT_EQ(count("r2 running/running"), 1U);
  EXPECT_EQ(status().state, UpdateState::kUpdating) << "the new task is still being monitored";
}

TEST_F(PlanUpdateTest, AnUpdateRevivesASlotThatWasGivenUp) {
  web_.task.restart.condition = RestartCondition::kNone;
  start();
  fail(*tasks()[0]);
  release();
  EXPECT_EQ(status().state, UpdateState::kUpdating);
  fail(*tasks().back());
  EXPECT_EQ(status().state, UpdateState::kPaused);
}

TEST_F(PlanUpdateTest, ANewLeaderKnowsThePortsOfOldTasks) {
  web_.ports = {kHostPort};
  web_.task.placement.constraints = {"node.hostname==h2"};
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  web_.ports[0].published = 8081;
  web_.task.force = 1;
  update(web_);
  orchestrator_.become_leader();
  EXPECT_EQ(fewest_during(10), 1U);
  EXPECT_EQ(status().message, "update completed");
}

TEST_F(PlanUpdateTest, AChangeOfPlacementDoesNotShortenTheRestartDelay) {
  web_.task.restart.delay = seconds(30);
  start();
  fail(*tasks()[0]);
  pass();
  web_.task.placement.constraints = {"node.labels.out!=yes"};
  change();
  pass(10);
  EXPECT_EQ(history(), (Lines{"r2 failed/running", "r2 ready/ready"}));
}

TEST_F(PlanUpdateTest, AChangeOfPlacementAndImageReplacesAllTasks) {
  start();
  web_.task.placement.constraints = {"node.labels.out!=yes"};
  release();
  pass(10);
  EXPECT_EQ(history(), (Lines{"r1 shutdown/shutdown", "r2 running/running"}));
}

TEST_F(PlanUpdateTest, AServiceFollowsAChangedFileWhenNoRedeployComes) {
  TaskFile file;
  file.id = id_of<TaskFileId>("key");
  file.name = "key";
  file.data = "old";
  apply(CreateFile{file});
  web_.task.files = {{file.id, FileKind::kSecret, "key", "/run/secrets/key"}};
  start();
  apply(SetFileData{file.id, 0, {}, "new", true});
  propose();
  EXPECT_EQ(service().revision, 1U);
  EXPECT_EQ(orchestrator_.next_deadline(), now_ + kRolloutDelay);
  pass(5);
  EXPECT_EQ(service().spec.task.files[0].data_version, 2U);
  EXPECT_EQ(history(), (Lines{"r1 shutdown/shutdown", "r2 running/running"}));
}

TEST_F(PlanUpdateTest, EarlierRunsOfAJobStayInItsHistory) {
  web_.mode = ServiceMode::kReplicatedJob;
  start();
  for (size_t run = 1; run <= 8; ++run) {
    ASSERT_EQ(serving().size(), 1U);
    const Task task = *tasks().back();
    apply(ReportTasks{task.node_id, {{task.id, {TaskState::kComplete, now_}}}});
    pass(10);
    EXPECT_THAT(serving(), IsEmpty());
    EXPECT_EQ(tasks().size(), std::min(run, kTaskHistory));
    release();
    pass();
  }
}

TEST_F(PlanUpdateTest, AReadyTaskOfAJobCountsTowardsItsHistory) {
  web_.mode = ServiceMode::kReplicatedJob;
  start();
  for (size_t run = 0; run < kTaskHistory; ++run) {
    const Task task = *tasks().back();
    apply(ReportTasks{task.node_id, {{task.id, {TaskState::kComplete, now_}}}});
    pass();
    web_.task.restart.delay = seconds(60);
    release();
    pass(2);
  }
  fail(*tasks().back());
  pass(2);
  ASSERT_EQ(tasks().back()->desired, TaskState::kReady);
  EXPECT_EQ(tasks().size(), kTaskHistory);
}

TEST_F(PlanUpdateTest, AResumedUpdateMonitorsTheTaskThatWasAlreadyPrepared) {
  start();
  slow_to_stop_ = true;
  release();
  pass(2);
  web_.update.monitor = seconds(10);
  change();
  slow_to_stop_ = false;
  pass(3);
  fail(*tasks().back());
  EXPECT_EQ(status().state, UpdateState::kPaused);
}

TEST_F(PlanUpdateTest, ASlotKeepsItsTurnUntilItsOldTaskHasStopped) {
  web_.replicas = 3;
  web_.task.restart.condition = RestartCondition::kNone;
  web_.update.on_failure = FailureAction::kContinue;
  start();
  slow_to_stop_ = true;
  release();
  const Task successor = *tasks().back();
  apply(ReportTasks{successor.node_id, {{successor.id, {TaskState::kRejected, now_}}}});
  EXPECT_EQ(fewest_during(10), 2U);
}

TEST_F(PlanUpdateTest, ANewLeaderKnowsThatAnOldTaskHasNoPorts) {
  web_.task.placement.constraints = {"node.hostname==h2"};
  web_.update.order = UpdateOrder::kStartFirst;
  start();
  web_.ports = {kHostPort};
  web_.task.force = 1;
  update(web_);
  web_.task.image += "+";
  update(web_);
  orchestrator_.become_leader();
  EXPECT_EQ(fewest_during(10), 1U);
  EXPECT_EQ(status().message, "update completed");
}

TEST_F(PlanUpdateTest, AnUpdateAfterRejectedOnesCompletesOnlyWhenItsTaskRuns) {
  web_.ports = {kHostPort};
  web_.task.placement.constraints = {"node.hostname==h2"};
  web_.update.order = UpdateOrder::kStartFirst;
  web_.update.on_failure = FailureAction::kContinue;
  start();
  for (int i = 0; i < 2; ++i) {
    pass();
    release();
    const Task successor = *tasks().back();
    apply(ReportTasks{successor.node_id, {{successor.id, {TaskState::kRejected, now_}}}});
  }
  for (int i = 0; i < 30 && status().state == UpdateState::kUpdating; ++i) pass();
  EXPECT_EQ(status().state, UpdateState::kCompleted);
  EXPECT_EQ(count("r3 running/running"), 1U);
}

}  // namespace
}  // namespace shoal::manager
