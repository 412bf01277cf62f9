// The steps of `shoal service move`, and what a rollback and a release do with a pinned server.
#include "manager/control/kept_data.h"
#include "manager/control/move_steps.h"
#include "manager/control/slot_volumes.h"
#include "manager/orchestrator/slot_homes_fixture.h"
#include "manager/store/refound.h"
#include "manager/wire/store_wire.h"
#include "model/container/project.h"
#include "model/data_ties.h"
#include "model/project_data.h"

namespace shoal::manager {
namespace {

class MovedDataTest : public SlotHomesTest {
 protected:
  using Placed = std::map<std::string, size_t>;
  using Kind = control::StorageCall::Kind;
  using Stage = DataMove::Stage;
  struct FakeCopy {
    bool exists = false;
    bool outdated = false;
    int writes = 0;
  };

  static std::string pin(const char* node) {
    return std::string(kPinPrefix) + id_of<NodeId>(node).str();
  }
  void start_project_server() {
    db_.labels = {{kStackLabel, "shop"}, {kComposeProjectLabel, "shop"}};
    db_.task.placement.constraints = {pin("h3")};
    start(true);
  }
  Result<control::MovePlan> plan(const char* node = "h2") const {
    return control::plan_move(store_, "web", node, summarize);
  }

  void begin_move(bool dry_run = false) {
    DataMove begun = control::new_move(plan().value());
    begun.id = id_of<TaskId>("move").str();
    begun.dry_run = dry_run;
    apply(RelocateServices{.services = {}, .move = begun});
  }
  const DataMove& stored() const { return store_.moves().begin()->second; }
  Result<control::StorageAnswer> answer(const control::StorageCall& call) {
    if (const auto fault = faults_.find(call.kind); fault != faults_.end()) return fault->second;
    FakeCopy& copy = copies_[store_.node_name(call.node)];
    control::StorageAnswer out{.pending = call.kind == endless_};
    if (call.kind == Kind::kExamine) {
      out.obstacles = obstacles_;
      out.reports.push_back({.exists = copy.exists,
                             .has_files = copy.exists,
                             .fingerprint = std::to_string(copy.writes),
                             .outdated = copy.outdated});
    }
    if (call.kind == Kind::kInstall) {
      copy.exists = true;
      ++installs_;
    }
    if (call.kind == Kind::kInstall || call.kind == Kind::kMark) copy.outdated = true;
    if (call.kind == Kind::kUnmark) copy.outdated = false;
    return out;
  }
  std::string live() const {
    std::string nodes;
    for (const auto& [node, copy] : copies_) nodes += copy.exists && !copy.outdated ? node : "";
    return nodes;
  }
  // A second passes.
  void step() {
    instant_ = instant_ + std::chrono::seconds(1);
    const control::MoveSteps::Effects effects = steps_.tick(instant_, {now_, rng_});
    for (const control::StorageCall& call : effects.calls) {
      steps_.answered(call, answer(call), instant_);
      EXPECT_NE(live(), "h2h3");
    }
    for (const RelocateServices& op : effects.commands) apply(op);
    pass();
    for (const auto& [node, tasks] : running()) EXPECT_EQ(node, live());
  }
  void reach(Stage stage) {
    for (int i = 0; i < 200 && stored().stage != stage; ++i) step();
    EXPECT_EQ(stored().stage, stage);
  }
  // Returns the failure.
  std::string finish() {
    reach(Stage::kEnded);
    pass(4);
    return steps_.progress(stored(), instant_).failure;
  }
  void begin_and_reach(Stage stage) {
    start(false);
    begin_move();
    reach(stage);
  }

  control::MoveSteps steps_{store_, summarize};
  Instant instant_;
  std::map<std::string, FakeCopy> copies_{{"h3", FakeCopy{true, false, 0}}};
  std::map<Kind, Error> faults_;
  std::optional<Kind> endless_;
  std::vector<std::string> obstacles_;
  int installs_ = 0;
};

TEST_F(MovedDataTest, ANewLeaderContinuesEachStage) {
  start(true);
  begin_move();
  for (const Stage stage :
       {Stage::kStop, Stage::kCopy, Stage::kInstall, Stage::kMark, Stage::kOpen, Stage::kStart}) {
    step();
    steps_.clear();
    reach(stage);
    EXPECT_TRUE(wire::decode_object(wire::encode_object(stored())).value() == Object(stored()));
    EXPECT_EQ(steps_.warnings().size(), stage == Stage::kStart ? 0U : 1U);
  }
  EXPECT_EQ(finish(), "");
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
  EXPECT_TRUE(copies_["h3"].outdated);
  EXPECT_THAT(codes(), ::testing::IsEmpty());
}

TEST_F(MovedDataTest, AnObstacleAndADryRunStopNothing) {
  start(false);
  const TaskId task = current().task.id;
  obstacles_ = {"port 5432 is in use"};
  begin_move(true);
  EXPECT_EQ(finish(), "the services could not start on h2: port 5432 is in use");
  EXPECT_EQ(current().task.id, task);
}

TEST_F(MovedDataTest, TheCopyWaitsForATaskThatIsSlowToStop) {
  start(true);
  slow_to_stop_ = true;
  begin_move();
  for (int i = 0; i < 60; ++i) step();
  EXPECT_EQ(stored().stage, Stage::kStop);
}

TEST_F(MovedDataTest, AFailedCopyNamesItsCauseAndRestartsTheService) {
  faults_ = {{Kind::kSend, internal_error("a bad sector")}, {Kind::kReceive, data_loss("ended")}};
  begin_and_reach(Stage::kClean);
  EXPECT_EQ(finish(), "h3: a bad sector; the data of web is on h3");
  EXPECT_EQ(running(), (Placed{{"h3", 1}}));
}

TEST_F(MovedDataTest, ABrokenStreamEndsTheMoveThoughTheOtherNodeStillWaits) {
  faults_ = {{Kind::kReceive, data_loss("ended")}};
  endless_ = Kind::kSend;
  begin_and_reach(Stage::kCopy);
  for (int i = 0; i < 10; ++i) step();
  EXPECT_GE(stored().stage, Stage::kClean);
  EXPECT_EQ(finish(), "h2: ended; the data of web is on h3");
}

TEST_F(MovedDataTest, ANodeWithTooManyCallsIsAskedAgain) {
  faults_ = {{Kind::kSend, resource_exhausted("too many calls")}};
  begin_and_reach(Stage::kCopy);
  for (int i = 0; i < 10; ++i) step();
  faults_.clear();
  EXPECT_EQ(finish(), "");
}

TEST_F(MovedDataTest, AMissingDirectoryDoesNotMoveAsAnEmptyOne) {
  db_.task.container = "/mnt/disk/data";
  start(false);
  apply(UpdateService{.id = service().id, .spec = db_, .run_state = RunState::kStop});
  pass(3);
  copies_["h3"].exists = false;
  begin_move();
  EXPECT_THAT(finish(), ::testing::StartsWith("path /mnt/disk/data is missing on h3"));
}

TEST_F(MovedDataTest, TwoMovesNeverFillOneVolume) {
  begin_and_reach(Stage::kInstall);
  DataMove other = stored();
  other.id = id_of<TaskId>("other").str();
  other.stage = Stage::kCheck;
  other.version = 0;
  other.from = id_of<NodeId>("h1");
  other.services[0].id = id_of<ServiceId>("other");
  EXPECT_THAT(refusal(RelocateServices{.services = {}, .move = other}),
              ::testing::HasSubstr("uses the same storage on node h2"));
  other.storage[0].target = "data-2";
  EXPECT_EQ(refusal(RelocateServices{.services = {}, .move = other}), "");
}

TEST_F(MovedDataTest, APruneSparesBothCopiesUntilTheMoveHasEnded) {
  const auto is_needed = [this](const char* node) {
    return control::needed_volumes(store_, *store_.node(id_of<NodeId>(node)), summarize)
        .contains("data");
  };
  begin_and_reach(Stage::kCopy);
  EXPECT_TRUE(is_needed("h2"));
  reach(Stage::kStart);
  EXPECT_TRUE(is_needed("h3"));
  finish();
  EXPECT_FALSE(is_needed("h3"));
}

TEST_F(MovedDataTest, ATaskThatTheMarkHasRejectedIsReplacedWithoutARestartPolicy) {
  db_.task.restart.condition = RestartCondition::kNone;
  faults_ = {{Kind::kUnmark, internal_error("the disk is full")}};
  rejecting_ = id_of<NodeId>("h2");
  begin_and_reach(Stage::kAwait);
  pass(5);
  rejecting_ = {};
  faults_.clear();
  finish();
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
}

TEST_F(MovedDataTest, AServiceThatWasStoppedWhileItWaitedStaysStopped) {
  begin_and_reach(Stage::kOpen);
  set_state("h2", NodeState::kDown);
  reach(Stage::kAwait);
  apply(UpdateService{.id = service().id, .spec = db_, .run_state = RunState::kStop});
  set_state("h2", NodeState::kReady);
  finish();
  EXPECT_TRUE(service().stopped);
  EXPECT_EQ(live(), "h2");
}

TEST_F(MovedDataTest, AWriteAfterTheCopyGivesTheMoveUp) {
  begin_and_reach(Stage::kInstall);
  ++copies_["h3"].writes;
  EXPECT_THAT(finish(), ::testing::HasSubstr("another process on h3"));
  EXPECT_EQ(live(), "h3");
}

TEST_F(MovedDataTest, TheOldCopyIsRestoredWhenItsNodeReturns) {
  begin_and_reach(Stage::kMark);
  // The mark is written, and its answer is lost.
  copies_["h3"].outdated = true;
  set_state("h3", NodeState::kDown);
  reach(Stage::kAwait);
  EXPECT_FALSE(service().stopped);
  EXPECT_EQ(live(), "");
  set_state("h3", NodeState::kReady);
  EXPECT_THAT(finish(), ::testing::EndsWith("node h3 is down; the data of web is on h3"));
  EXPECT_EQ(running(), (Placed{{"h3", 1}}));
}

TEST_F(MovedDataTest, AfterTheSwitchTheServiceWaitsForTheNewNode) {
  begin_and_reach(Stage::kOpen);
  set_state("h2", NodeState::kDown);
  for (int i = 0; i < 60; ++i) step();
  EXPECT_EQ(running(), Placed());
  set_state("h2", NodeState::kReady);
  finish();
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
}

TEST_F(MovedDataTest, AServiceThatCannotStartGoesBackToItsOriginal) {
  rejecting_ = id_of<NodeId>("h2");
  db_.task.restart.delay = std::chrono::seconds(3);
  db_.task.placement.constraints = {"node.hostname==h3"};
  begin_and_reach(Stage::kStart);
  EXPECT_THAT(finish(), ::testing::StartsWith("no task of web could start on h2"));
  EXPECT_EQ(running(), (Placed{{"h3", 1}}));
  EXPECT_EQ(service().spec.task.placement.constraints, db_.task.placement.constraints);
  EXPECT_EQ(installs_, 1);
}

TEST_F(MovedDataTest, DataThatHasChangedIsCopiedBack) {
  rejecting_ = id_of<NodeId>("h2");
  db_.task.restart.delay = std::chrono::seconds(3);
  begin_and_reach(Stage::kStart);
  ++copies_["h2"].writes;
  finish();
  EXPECT_EQ(live(), "h3");
  EXPECT_EQ(installs_, 2);
}

TEST_F(MovedDataTest, AStoppedServiceStaysStoppedAndCannotStartDuringTheMove) {
  start(false);
  apply(UpdateService{.id = service().id, .spec = db_, .run_state = RunState::kStop});
  begin_move();
  reach(Stage::kCopy);
  const UpdateService started{.id = service().id, .spec = db_, .run_state = RunState::kStart};
  EXPECT_THAT(refusal(started), ::testing::HasSubstr("web is moving to node h2"));
  EXPECT_EQ(finish(), "");
  EXPECT_TRUE(service().stopped);
  EXPECT_EQ(live(), "h2");
}

TEST_F(MovedDataTest, ABindMovesWhileItsServiceIsScaledToZero) {
  db_.task.container = "/srv/db";
  start(false);
  db_.replicas = 0;
  change();
  begin_move();
  EXPECT_EQ(finish(), "");
  db_.replicas = 1;
  change();
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
  EXPECT_THAT(codes(), ::testing::IsEmpty());
}

TEST_F(MovedDataTest, AMoveOutlastsTheTasksOfAServiceWithoutRecords) {
  opt_out();
  db_.task.container = "/srv/db";
  start(false);
  db_.replicas = 0;
  update(db_);
  begin_move();
  reach(Stage::kMark);
  ASSERT_THAT(store_.tasks_of(service().id), ::testing::IsEmpty());
  EXPECT_EQ(finish(), "");
  db_.replicas = 1;
  change();
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
}

TEST_F(MovedDataTest, AMoveThatAnOlderCommandHasLeftStartsItsService) {
  db_.labels[kMovingLabel] = "true";
  start(false);
  apply(UpdateService{.id = service().id, .spec = db_, .run_state = RunState::kStop});
  EXPECT_EQ(control::resume_services(plan("h3").value()).services.size(), 1U);
  begin_move();
  EXPECT_EQ(finish(), "");
  EXPECT_EQ(running(), (Placed{{"h2", 1}}));
  EXPECT_FALSE(service().spec.labels.contains(kMovingLabel));
}

TEST_F(MovedDataTest, ARestoredClusterRepeatsNoStep) {
  begin_and_reach(Stage::kInstall);
  const Refounding how{.self = *store_.node(id_of<NodeId>("h1")), .raft_id = 2, .index = 1000};
  Store restored;
  const std::vector<Object> objects = refounded(store_.objects(), how).value();
  for (const Object& object : objects) restored.load(object);
  ASSERT_TRUE(restored.finish_load(1000).ok());
  EXPECT_EQ(restored.moves().begin()->second.stage, Stage::kClean);
  EXPECT_FALSE(restored.service(service().id)->stopped);
}

TEST_F(MovedDataTest, TheRecordedNodeIsNoAnswerWhileAMarkOrARestoreCastsDoubtOnIt) {
  start(false);
  EXPECT_TRUE(plan("h3").ok());
  const Refounding how{
      .self = *store_.node(id_of<NodeId>("h1")), .raft_id = 2, .now = now_, .index = 1000};
  Store restored;
  const std::vector<Object> objects = refounded(store_.objects(), how).value();
  for (const Object& object : objects) restored.load(object);
  ASSERT_TRUE(restored.finish_load(1000).ok());
  EXPECT_FALSE(control::plan_move(restored, "web", "h3", summarize).ok());

  apply(RecordCopies{id_of<NodeId>("h3"),
                     {{"data", CopyState::kOutdated, now_, id_of<NodeId>("h2"), "", false}}});
  EXPECT_FALSE(plan("h3").ok());
}

TEST_F(MovedDataTest, AServiceThatSharesTheVolumeOnThatNodeMovesToo) {
  start(true);
  ServiceSpec other = db_;
  other.name = "backup";
  other.task.placement.constraints = {pin("h3")};
  apply(CreateService{id_of<ServiceId>("backup"), other});
  pass(3);
  const control::MovePlan moved = plan().value();
  EXPECT_EQ(moved.services.size(), 2U);
  ASSERT_EQ(moved.storage.size(), 1U);
  EXPECT_EQ(moved.storage[0].source, "data");
}

TEST_F(MovedDataTest, AMoveNeedsBothNodesAndAPlaceToRun) {
  db_.task.placement.constraints = {"node.role==worker"};
  start(true);
  EXPECT_THAT(plan("h1").error().message, testing::HasSubstr("--constraint-rm"));
  set_state("h3", NodeState::kDown);
  EXPECT_THAT(plan().error().message, testing::HasSubstr("node h3 is down"));
  EXPECT_EQ(plan().error().code, ErrorClass::kConflict) << "a manager would repeat the call";
}

TEST_F(MovedDataTest, ARollbackAfterAMoveKeepsTheNewNode) {
  start_project_server();
  db_.task.image = "web:2";
  change();
  begin_move();
  EXPECT_EQ(finish(), "");
  const auto same_mounts = [](const std::string& target, const std::string&) { return target; };
  const std::optional<ServiceSpec> back =
      control::rollback_with_data(store_, service(), *service().previous, summarize, same_mounts);
  EXPECT_EQ(back.value_or(ServiceSpec()).task.image, "web:1");
  EXPECT_THAT(back.value_or(ServiceSpec()).task.placement.constraints,
              testing::ElementsAre(pin("h2")));
}

TEST_F(MovedDataTest, TheReleaseOfASlotAlsoEndsThePinOfItsDeployment) {
  start_project_server();
  const std::string task = current().task.id.str();
  set_availability("h3", Availability::kDrain);
  pass(4);
  db_.labels[kReleaseLabel] = task;
  control::repin_released(store_, service(), summarize, db_);
  change();
  EXPECT_EQ(running(), (Placed{{"h1", 1}}));
}

TEST_F(MovedDataTest, OnlyAProjectsSoleReplicaOutsideAnUpdateMayRecover) {
  start_project_server();
  Service changed = service();
  EXPECT_TRUE(may_recover(changed, summarize));
  changed.update.state = UpdateState::kUpdating;
  EXPECT_FALSE(may_recover(changed, summarize));
  changed = service();
  changed.spec.replicas = 2;
  EXPECT_FALSE(may_recover(changed, summarize));
  changed = service();
  changed.spec.labels.erase(kComposeProjectLabel);
  EXPECT_FALSE(may_recover(changed, summarize));
}

}  // namespace
}  // namespace shoal::manager
