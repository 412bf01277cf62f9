// The rules for data hold for a service that has no label and belongs to no project.
#include <gmock/gmock.h>

#include "manager/orchestrator/slot_history.h"
#include "manager/orchestrator/slot_homes_fixture.h"

namespace shoal::manager {
namespace {

class DataRulesTest : public SlotHomesTest {
 protected:
  using Running = std::map<std::string, size_t>;

  void start_with(const std::string& container) {
    db_.task.container = container;
    start(false);
  }
  // The node reports storage that the spec does not show.
  void report_storage(const Labels& anonymous_volumes, const std::vector<std::string>& shared) {
    const Task task = current().task;
    TaskStatus status = task.status;
    status.anonymous_volumes = anonymous_volumes;
    status.shared_paths = shared;
    apply(ReportTasks{task.node_id, {{task.id, status}}});
    propose();
  }
  void lose_h3() {
    set_state("h3", NodeState::kDown);
    pass(10);
  }
  void drain_h3() {
    set_availability("h3", Availability::kDrain);
    pass(10);
  }
  void expect_wait() {
    EXPECT_EQ(running(), Running());
    EXPECT_THAT(current().task.status.message, ::testing::StartsWith("slot waits for node h3"));
    EXPECT_THAT(codes(), ::testing::ElementsAre("slot-waiting"));
  }
  void expect_on(const std::string& node) {
    EXPECT_EQ(running(), (Running{{node, 1}}));
    EXPECT_THAT(codes(), ::testing::IsEmpty());
  }
  void expect_elsewhere() {
    EXPECT_EQ(running().size(), 1U);
    EXPECT_FALSE(running().contains("h3"));
    EXPECT_THAT(codes(), ::testing::IsEmpty());
  }
  void expect_return() {
    set_state("h3", NodeState::kReady);
    set_availability("h3", Availability::kActive);
    pass(5);
    expect_on("h3");
  }
  Status check_removal() const {
    return control::check_no_writer(store_, *store_.node(id_of<NodeId>("h3")), summarize);
  }
};

TEST_F(DataRulesTest, AReleasedSlotStartsOnlyOnANodeThatCanStartItEmpty) {
  start_with("data");
  for (const char* name : {"h1", "h2"}) {
    UpdateNode op{.id = id_of<NodeId>(name)};
    op.description = store_.node(op.id)->description;
    op.description->state_version = std::to_underlying(ClusterVersion::k0_6);
    apply(op);
  }
  lose_h3();
  follow(current().task.status.message);
  EXPECT_THAT(current().task.status.message, ::testing::HasSubstr("upgrade a node"));
  report_version("h2");
  pass(5);
  expect_on("h2");
}

TEST_F(DataRulesTest, ANamedVolumeWaitsThroughARebootAndADrain) {
  start_with("data");
  const Task task = current().task;
  apply(ReportTasks{task.node_id, {{task.id, {TaskState::kShutdown, now_}}}});
  lose_h3();
  expect_wait();
  expect_return();
  drain_h3();
  expect_wait();
  expect_return();
}

TEST_F(DataRulesTest, EachReplicaWaitsForItsNamedVolume) {
  db_.replicas = 2;
  start_with("data");
  lose_h3();
  EXPECT_EQ(running(), Running());
}

TEST_F(DataRulesTest, AScaleDownKeepsTheFirstSlotThoughItWaits) {
  start_with("data");
  db_.replicas = 2;
  change();
  drain_h3();
  db_.replicas = 1;
  change();
  expect_wait();
  expect_return();
}

TEST_F(DataRulesTest, ASoleReplicaStaysWithItsBind) {
  start_with("/srv/db");
  crash();
  expect_on("h3");
  lose_h3();
  expect_wait();
  follow(current().task.status.message);
  expect_elsewhere();
}

TEST_F(DataRulesTest, ABindTiesItsSlotAgainAfterScaling) {
  start_with("/srv/db");
  for (const uint32_t replicas : {0U, 1U, 2U, 0U}) {
    db_.replicas = replicas;
    change();
  }
  lose_h3();
  EXPECT_THAT(codes(), ::testing::IsEmpty());
  db_.replicas = 1;
  change();
  expect_wait();
  expect_return();
}

TEST_F(DataRulesTest, SeveralReplicasLeaveTheirBind) {
  db_.replicas = 2;
  start_with("/srv/web");
  lose_h3();
  EXPECT_EQ(running(), (Running{{"h1", 1}, {"h2", 1}}));
}

TEST_F(DataRulesTest, ARunningTaskGetsTheRulesWhenTheLabelGoes) {
  opt_out();
  start_with("/srv/db");
  const TaskId task = current().task.id;
  db_.labels.clear();
  change();
  EXPECT_EQ(current().task.id, task);
  lose_h3();
  expect_wait();
}

TEST_F(DataRulesTest, ASoleReplicaStaysWithTheVolumeOfItsImage) {
  start_with("");
  report_storage({{"/data", "web_data.1"}}, {});
  crash();
  expect_on("h3");
  drain_h3();
  expect_wait();
  expect_return();
}

TEST_F(DataRulesTest, TheLabelLetsAWaitingSlotFailOver) {
  start_with("");
  report_storage({{"/data", "web_data.1"}}, {});
  lose_h3();
  expect_wait();
  opt_out();
  change();
  expect_elsewhere();
}

TEST_F(DataRulesTest, StartFirstStillOverlapsOnTheNodeWithTheData) {
  db_.update.order = UpdateOrder::kStartFirst;
  for (const char* container : {"data", "nfs"}) {
    start_with(container);
    db_.task.image += "1";
    update(db_);
    propose();
    const std::vector<const Task*> tasks = store_.tasks_of_node(id_of<NodeId>("h3"));
    EXPECT_EQ(std::ranges::count(tasks, TaskState::kRunning, &Task::desired), 2) << container;
    pass(20);
    expect_on("h3");
    apply(RemoveService{service().id});
    pass(3);
  }
}

TEST_F(DataRulesTest, SharedStorageMovesOnlyAfterTheOldTaskHasEnded) {
  db_.update.order = UpdateOrder::kStartFirst;
  start_with("nfs");
  slow_to_stop_ = true;
  drain_h3();
  EXPECT_EQ(running(), Running());
  slow_to_stop_ = false;
  pass(3);
  expect_elsewhere();
}

TEST_F(DataRulesTest, AStartFirstUpdateThatChangesTheNodeStopsTheWriterFirst) {
  db_.update.order = UpdateOrder::kStartFirst;
  start_with("nfs");
  slow_to_stop_ = true;
  db_.task.image = "web:2";
  db_.task.placement.constraints = {"node.hostname==h1"};
  change();
  EXPECT_EQ(running(), Running());
  slow_to_stop_ = false;
  pass(10);
  expect_on("h1");
}

TEST_F(DataRulesTest, SharedStorageWaitsForASilentNodeWhichKeepsItsTask) {
  start_with("nfs");
  const TaskId task = current().task.id;
  lose_h3();
  expect_wait();
  expect_return();
  EXPECT_EQ(current().task.id, task);
}

TEST_F(DataRulesTest, ANodeThatFallsSilentDuringTheStopHoldsUpThePreparedSuccessor) {
  start_with("nfs");
  slow_to_stop_ = true;
  drain_h3();
  set_state("h3", NodeState::kDown);
  slow_to_stop_ = false;
  pass(10);
  expect_wait();
  set_state("h3", NodeState::kReady);
  pass(5);
  expect_elsewhere();
}

TEST_F(DataRulesTest, NeitherTimeNorAnElectionProvesTheEndOfAWriterButAReleaseDoes) {
  start_with("nfs");
  lose_h3();
  now_ = now_ + kOrphanedAfter;
  pass(3);
  orchestrator_.become_leader();
  pass(3);
  expect_wait();
  follow(current().task.status.message);
  expect_elsewhere();
}

TEST_F(DataRulesTest, ScalingToZeroDoesNotProveTheEndOfAWriter) {
  start_with("nfs");
  lose_h3();
  db_.replicas = 0;
  change();
  now_ = now_ + kOrphanedAfter;
  pass(3);
  db_.replicas = 1;
  change();
  expect_wait();
}

TEST_F(DataRulesTest, TheNodeOfAWriterIsRemovedOnlyByForce) {
  start_with("nfs");
  EXPECT_TRUE(check_removal().ok());
  lose_h3();
  ASSERT_FALSE(check_removal().ok());
  EXPECT_THAT(check_removal().error().message, ::testing::HasSubstr("use --force"));
  apply(RemoveNode{id_of<NodeId>("h3"), true});
  pass(5);
  expect_elsewhere();
}

TEST_F(DataRulesTest, AServiceThatIsCreatedAgainWaitsForItsPredecessorsWriter) {
  start_with("nfs");
  lose_h3();
  apply(RemoveService{service().id});
  pass(3);
  apply(CreateService{id_of<ServiceId>("again"), db_});
  pass(3);
  expect_wait();
}

TEST_F(DataRulesTest, SeveralReplicasOnSharedStorageFailOver) {
  db_.replicas = 2;
  start_with("nfs");
  lose_h3();
  EXPECT_EQ(running(), (Running{{"h1", 1}, {"h2", 1}}));
}

TEST_F(DataRulesTest, TheLabelLetsASoleWriterFailOver) {
  opt_out();
  start_with("nfs");
  lose_h3();
  expect_elsewhere();
}

TEST_F(DataRulesTest, ABindOnANetworkFileSystemMovesToNodesThatMountItToo) {
  start_with("/mnt/share");
  report_storage({}, {"/mnt/share"});
  lose_h3();
  expect_wait();
  expect_return();
  drain_h3();
  expect_elsewhere();
  const SlotRecord& record = *store_.slot_records_of("web").at(0);
  EXPECT_THAT(shared_paths_of(record, service()), ::testing::ElementsAre("/mnt/share"));
  EXPECT_THAT(record.homes.at(0).volumes, ::testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::manager
