// Tasks stay with their local volumes, and stable slots wait for their nodes.
#include "manager/orchestrator/slot_homes.h"

#include "manager/control/service_slots.h"
#include "manager/orchestrator/slot_homes_fixture.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

TEST_F(SlotHomesTest, EveryReplacementStaysWithTheVolume) {
  db_.replicas = 2;
  start(false);
  const auto expect_home = [this](const char* after) {
    EXPECT_EQ(running(), (std::map<std::string, size_t>{{"h3", 2}})) << after;
    EXPECT_THAT(codes(), IsEmpty()) << after;
  };
  crash(2);
  expect_home("a crash");
  rejecting_ = id_of<NodeId>("h3");
  crash(1);
  pass(20);
  rejecting_ = NodeId();
  pass(40);
  expect_home("rejections");
  db_.task.image = "web:2";
  change();
  expect_home("an update");
  db_.replicas = 0;
  change();
  EXPECT_THAT(*control::list_tasks(store_, "web", "", {}), IsEmpty());
  Orchestrator next(store_, rng_, summarize);
  db_.replicas = 2;
  update(db_);
  next.become_leader();
  const auto proposals = next.take_proposals(now_);
  for (const PlacedTask& task : std::get<ChangeTasks>(proposals.at(0).operation).create) {
    EXPECT_EQ(task.node, id_of<NodeId>("h3")) << "a new leader knows the homes";
  }
  pass(3);
  expect_home("scaling to zero");
  apply(RemoveService{service().id});
  pass(3);
  create(db_);
  pass(3);
  expect_home("removing the service");
}

TEST_F(SlotHomesTest, AReplacementThatNeverStartsDoesNotEraseTheHome) {
  db_.task.container.clear();
  start(true);
  const Task task = current().task;
  apply(ReportTasks{task.node_id, {{task.id, {TaskState::kFailed, now_}}}});
  now_ = now_ + std::chrono::seconds(1);
  propose();
  for (const uint32_t replicas : {0U, 1U}) {
    db_.replicas = replicas;
    update(db_);
    propose();
    pass(3);
  }
  EXPECT_EQ(current().node, "h3");
}

TEST_F(SlotHomesTest, AMoveIsReportedUntilItIsAccepted) {
  opt_out();
  start(false);
  set_availability("h3", Availability::kDrain);
  pass(4);
  const std::string node = current().node;
  set_availability("h3", Availability::kActive);
  for (int i = 0; i < 3; ++i) crash();
  EXPECT_EQ(current().node, node) << "the newest data counts";
  EXPECT_THAT(current().task.status.message,
              StartsWith("data stayed behind on node h3 (volume data)"));
  ASSERT_THAT(codes(), ElementsAre("volume-left-behind"));
  const TaskId task = current().task.id;
  follow(orchestrator_.warnings()[0].remedy);
  db_.labels.clear();
  change();
  EXPECT_EQ(current().task.id, task);
  EXPECT_EQ(current().task.status.message, "");
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(SlotHomesTest, AVolumeThatIsAddedAfterAMoveWasNotLeftBehind) {
  db_.task.container.clear();
  start(false);
  set_availability("h3", Availability::kDrain);
  pass(4);
  db_.task.container = "data";
  change();
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(SlotHomesTest, AStableSlotKeepsItsNodeAndAddress) {
  start(false);
  const auto first = address();
  const TaskId task = current().task.id;
  db_.labels[kStableLabel] = "true";
  change();
  EXPECT_EQ(current().task.id, task) << "the label replaces no task";
  crash();
  EXPECT_TRUE(address() == first);

  set_availability("h3", Availability::kDrain);
  pass(100);
  EXPECT_THAT(running(), IsEmpty());
  EXPECT_THAT(current().task.status.message,
              StartsWith("slot waits for node h3 (availability is drain)"));
  EXPECT_THAT(codes(), ElementsAre("slot-waiting"));
  set_availability("h3", Availability::kActive);
  pass(3);
  EXPECT_THAT(codes(), IsEmpty());

  set_state("h3", NodeState::kDown);
  pass(2);
  now_ = now_ + kOrphanedAfter;
  pass(2);
  EXPECT_THAT(running(), IsEmpty());
  set_state("h3", NodeState::kReady);
  pass(3);
  EXPECT_EQ(current().node, "h3");
  EXPECT_TRUE(address() == first);
}

TEST_F(SlotHomesTest, AReleasedSlotMovesOnceWithItsAddress) {
  start(true);
  const auto first = address();
  set_availability("h3", Availability::kDrain);
  pass(4);
  follow(current().task.status.message);
  ASSERT_EQ(running().size(), 1U);
  EXPECT_TRUE(address() == first);
  EXPECT_THAT(codes(), IsEmpty());
  set_availability(current().node, Availability::kDrain);
  pass(4);
  EXPECT_THAT(running(), IsEmpty());
}

TEST_F(SlotHomesTest, ASlotThatIsReleasedFromADownNodeGetsAnotherAddress) {
  start(true);
  const auto first = address();
  set_state("h3", NodeState::kDown);
  pass(4);
  follow(current().task.status.message);
  EXPECT_TRUE(address() != first) << "the old task may still use its address";
  set_state("h3", NodeState::kReady);
  pass(4);
  EXPECT_EQ(store_.endpoint_count(), 2U) << "the new task's, and the VIP";
}

TEST_F(SlotHomesTest, ASlotSaysThatItsNodeWasRemoved) {
  start(true);
  apply(RemoveNode{id_of<NodeId>("h3"), true});
  pass(10);
  EXPECT_THAT(current().task.status.message, HasSubstr("h3 (removed from the cluster): to keep"));
  ASSERT_THAT(codes(), ElementsAre("slot-waiting"));
  follow(orchestrator_.warnings()[0].remedy);
  EXPECT_EQ(running().size(), 1U);
}

TEST_F(SlotHomesTest, ASlotFollowsAHostThatHasJoinedAgain) {
  start(true);
  const auto rejoin = [this](const std::string& old_id, const std::string& new_id) {
    set_state(old_id, NodeState::kDown);
    Node node = *store_.node(id_of<NodeId>(old_id));
    node.id = id_of<NodeId>(new_id);
    node.status.state = NodeState::kReady;
    apply(CreateNode{node});
    pass(3);
  };
  rejoin("h3", "x");
  EXPECT_THAT(current().task.status.message, HasSubstr("a new node has that hostname"));
  follow(current().task.status.message);
  EXPECT_EQ(current().task.node_id, id_of<NodeId>("x"));
  opt_out();
  change();
  rejoin("x", "y");
  apply(RemoveNode{id_of<NodeId>("x"), true});
  pass(3);
  EXPECT_EQ(current().task.node_id, id_of<NodeId>("y"));
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(SlotHomesTest, AnUpdateLeavesAStableTaskOnAPausedNodeForLater) {
  start(true);
  const TaskId task = current().task.id;
  set_availability("h3", Availability::kPause);
  db_.task.image = "web:2";
  change();
  EXPECT_EQ(current().task.id, task);
  set_availability("h3", Availability::kActive);
  pass(10);
  EXPECT_EQ(current().image, "web:2");
}

TEST_F(SlotHomesTest, KeptAddressesAreReleasedWithTheirNetworkLabelOrService) {
  for (int way = 0; way < 3; ++way) {
    db_ = spec(1);
    start(true);
    db_.replicas = 0;
    change();
    EXPECT_EQ(store_.endpoint_count(), 2U) << "the slot's, and the VIP";
    if (way == 0) db_.task.networks.clear();
    if (way == 1) db_.labels.clear();
    change();
    EXPECT_EQ(store_.endpoint_count(), static_cast<size_t>(way));
    apply(RemoveService{service().id});
    EXPECT_EQ(store_.endpoint_count() + store_.task_count(), 0U);
  }
}

TEST_F(SlotHomesTest, InvalidLabelsAreRefusedButStoredOnesOnlyWarn) {
  const auto with = [this](const std::string& key, const std::string& value) {
    ServiceSpec out = db_;
    out.labels[key] = value;
    return out;
  };
  EXPECT_THAT(check(with(kStableLabel, "yes")), HasSubstr("use true or false"));
  EXPECT_THAT(check(with(kReleaseLabel, "abc,")), HasSubstr("at least 12 characters"));
  EXPECT_THAT(check(with("shoal.allow.inn", "api")), HasSubstr("unknown label"));
  EXPECT_THAT(check(with("shoal.stabel", "true")), HasSubstr("unknown label"));
  ServiceSpec bad = with(kStableLabel, "true");
  EXPECT_EQ(check(bad), "");
  EXPECT_THAT(find_label_problems(bad, bad.labels), IsEmpty());
  EXPECT_THAT(find_label_problems(db_, bad.labels).at(0).remedy, HasSubstr("deploy.labels"));
  bad.rollback.order = UpdateOrder::kStartFirst;
  EXPECT_THAT(check(bad), HasSubstr("use stop-first"));
  bad.mode = ServiceMode::kReplicatedJob;
  EXPECT_THAT(check(bad), HasSubstr("job"));

  db_.labels = {{kStableLabel, "yes"}, {"shoal.stabel", "true"}};
  start(false);
  EXPECT_THAT(codes(), ElementsAre("service-label-ignored", "service-label-ignored"));
  EXPECT_EQ(check(db_, &service()), "");
  EXPECT_THAT(check(with(kReleaseLabel, "aaaaaaaaaaaa"), &service()), HasSubstr("cannot release"));
}

TEST_F(SlotHomesTest, TasksOfARemovedServiceAreListedUntilTheyEnd) {
  start(false);
  apply(RemoveService{service().id});
  const auto stopping = *control::list_tasks(store_, "", "", {});
  ASSERT_EQ(stopping.size(), 1U);
  EXPECT_EQ(stopping[0].service, "web");
  const Task& task = stopping[0].task;
  apply(ReportTasks{task.node_id, {{task.id, {TaskState::kShutdown, now_}}}});
  EXPECT_THAT(*control::list_tasks(store_, "", "", {}), IsEmpty());
  propose();
  EXPECT_THAT(store_.removed_services(), IsEmpty());
}

}  // namespace
}  // namespace shoal::manager
