// Stop-first stops an old task only when its successor has been prepared.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;

class PreparationTest : public HandoverTest {
 protected:
  // Lets time pass while no node can get the image.
  void reject_new_tasks(int seconds_long) {
    for (; seconds_long > 0; --seconds_long) {
      std::vector<ReportTasks> reports;
      for (const Task* task : tasks()) {
        if (task->status.state != TaskState::kAssigned) continue;
        reports.push_back({task->node_id, {{task->id, {TaskState::kRejected, now_}}}});
      }
      for (ReportTasks& report : reports) {
        keep_stable_addresses(store_, report);
        apply(report);
      }
      pass();
    }
  }
  std::set<Prefix> addresses() const {
    std::set<Prefix> out;
    for (const TaskId& id : serving()) out.insert(store_.endpoints_of_task(id).at(0)->addresses[0]);
    return out;
  }
  void expect_completion() {
    pass(25);
    EXPECT_EQ(status().message, "update completed");
    EXPECT_EQ(count("r" + std::to_string(service().revision) + " running/running"), web_.replicas);
  }
};

enum class Shape { kPlain, kGlobal, kStable, kHostPort };

class MissingImageTest : public PreparationTest,
                         public testing::WithParamInterface<std::tuple<Shape, FailureAction>> {};

INSTANTIATE_TEST_SUITE_P(Services, MissingImageTest,
                         testing::Combine(testing::Values(Shape::kPlain, Shape::kGlobal,
                                                          Shape::kStable, Shape::kHostPort),
                                          testing::Values(FailureAction::kPause,
                                                          FailureAction::kContinue,
                                                          FailureAction::kRollback)));

TEST_P(MissingImageTest, KeepsTheOldTasksUntilTheUpdateIsCorrected) {
  const auto [shape, action] = GetParam();
  web_.replicas = 3;
  web_.update.on_failure = action;
  if (shape == Shape::kGlobal) web_.mode = ServiceMode::kGlobal;
  if (shape == Shape::kStable) web_.labels[kStableLabel] = "true";
  if (shape == Shape::kHostPort) web_.ports = {kHostPort};
  start();
  const std::set<TaskId> before = serving();
  const std::set<Prefix> old_addresses = addresses();
  release();
  reject_new_tasks(60);
  EXPECT_EQ(serving(), before);
  EXPECT_EQ(status().state, action == FailureAction::kPause      ? UpdateState::kPaused
                            : action == FailureAction::kRollback ? UpdateState::kRolledBack
                                                                 : UpdateState::kUpdating);
  release();
  expect_completion();
  EXPECT_EQ(running(), (Nodes{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
  EXPECT_EQ(addresses() == old_addresses, shape == Shape::kStable);
  EXPECT_EQ(store_.endpoint_count(), 4U) << "one for each task, and the VIP";
}

TEST_F(PreparationTest, ARollbackToAMissingImagePauses) {
  start();
  release();
  expect_completion();
  const std::set<TaskId> before = serving();
  apply(UpdateService{service().id, 0, {}, true});
  propose();
  reject_new_tasks(10);
  EXPECT_EQ(serving(), before);
  EXPECT_EQ(status().state, UpdateState::kRollbackPaused);
}

TEST_F(PreparationTest, ASuccessorWhoseNodeDiesDuringThePullIsReplaced) {
  start({"h1"});
  set_availability("h1", Availability::kPause);
  release();
  const Task successor = *tasks().back();
  apply(ReportTasks{successor.node_id, {{successor.id, {TaskState::kPreparing, now_}}}});
  now_ = now_ + seconds(40);
  propose();
  EXPECT_EQ(status().message, "update in progress; waiting for task web.1 to get its image");
  set_state(store_.node_name(successor.node_id), NodeState::kDown);
  propose();
  EXPECT_EQ(serving().size(), 1U);
  expect_completion();
}

TEST_F(PreparationTest, TheOldTaskServesWhileAnEarlierSuccessorDoesNotEnd) {
  start();
  release();
  slow_to_stop_ = true;
  release();
  EXPECT_EQ(fewest_during(20), 1U);
  slow_to_stop_ = false;
  expect_completion();
}

TEST_F(PreparationTest, AnUpdateKeepsTheSpread) {
  web_.replicas = 6;
  start();
  for (const uint32_t parallelism : {1U, 2U, 0U}) {
    web_.update.parallelism = parallelism;
    release();
    pass(10);
    expect_completion();
    EXPECT_EQ(running(), (Nodes{{"h1", 2}, {"h2", 2}, {"h3", 2}})) << parallelism;
  }
}

TEST_F(PreparationTest, AnUpdateCanMoveATaskAwayFromItsVolume) {
  web_.labels[kStableLabel] = "false";
  web_.task.container = "data";
  start({"h3"});
  web_.task.placement.constraints = {"node.hostname!=h3"};
  release();
  expect_completion();
}

TEST_F(PreparationTest, TheOldTaskStopsFirstIfItHasTheLastAddress) {
  CreateNetwork small = network_op("small");
  small.spec.subnets.push_back({prefix("172.30.0.0/29"), {}, {}, {}, {}});
  apply(small);
  web_.replicas = 4;
  web_.task.networks = {{id_of<NetworkId>("small"), {}, {}}};
  start();
  release();
  pass(600);
  expect_completion();
}

TEST_F(PreparationTest, AStableSlotKeepsItsAddressIfItsTaskFailsDuringTheTrial) {
  web_.labels[kStableLabel] = "true";
  start();
  const std::set<Prefix> before = addresses();
  release();
  ReportTasks crash{tasks()[0]->node_id, {{tasks()[0]->id, {TaskState::kFailed, now_}}}};
  keep_stable_addresses(store_, crash);
  apply(crash);
  expect_completion();
  EXPECT_EQ(addresses(), before);
}

TEST_F(PreparationTest, ARebalanceKeepsATaskWhoseTargetLacksTheImage) {
  web_.ports = {kHostPort};
  start({"h1"});
  const std::set<TaskId> before = serving();
  const auto move = [&] {
    apply(MoveTasks{{{*before.begin(), id_of<NodeId>("h2")}}});
    propose();
  };
  move();
  reject_new_tasks(10);
  EXPECT_EQ(serving(), before);
  move();
  pass(5);
  EXPECT_EQ(running(), (Nodes{{"h2", 1}}));
}

}  // namespace
}  // namespace shoal::manager
