#include "manager/control/copy_choice.h"

#include <gmock/gmock.h>

#include "manager/control/data_moves.h"
#include "manager/control/left_copies.h"
#include "manager/control/slot_volumes.h"
#include "manager/orchestrator/slot_homes_fixture.h"
#include "manager/wire/store_wire.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

class CopyChoiceTest : public SlotHomesTest {
 protected:
  using Kind = CopyOrder::Kind;

  CopyChoiceTest() { apply(RaiseClusterVersion{state_version()}); }

  // Returns the orders of a new task of the slot on the node.
  std::vector<CopyOrder> orders_on(const std::string& node, uint32_t slot = 1) const {
    const Task task{.revision = service().revision, .slot = slot, .node_id = id_of<NodeId>(node)};
    return control::orders_for_task(store_, service(), task, summarize);
  }
  Kind kind_on(const std::string& node, uint32_t slot = 1) const {
    const std::vector<CopyOrder> orders = orders_on(node, slot);
    return orders.empty() ? Kind::kAny : orders.front().kind;
  }
  // Its clock is ahead of the leader's.
  void report_outdated_copy(const std::string& node) {
    const DataCopy copy{"data", CopyState::kOutdated, marked_at_, id_of<NodeId>("h3")};
    apply(RecordCopies{id_of<NodeId>(node), {copy}});
  }
  void commit(const Command& command) {
    apply(wire::decode_command(wire::encode_command(command))->operation);
  }
  // Returns the error message.
  std::string choose(const control::CopyChoice& choice) {
    ServiceSpec next = service().spec;
    ++next.task.force;
    const auto prepared = control::prepare_copy_choice(store_, service(), choice, summarize, next);
    if (!prepared) return prepared.error().message;
    Command command{now_, rng_.next(), UpdateService{service().id, 0, next}};
    EXPECT_TRUE(control::record_copy_choice(store_, choice, summarize, command).ok());
    commit(command);
    return "";
  }
  void declare(bool repeats_label) {
    Command command{now_, rng_.next(), UpdateService{service().id, 0, db_}};
    EXPECT_TRUE(control::declare_data_nodes(store_, summarize, command, repeats_label).ok());
    commit(command);
  }

  void report_files(const std::string& node) {
    apply(RecordCopies{id_of<NodeId>(node), {{"data"}}});
  }
  // Starts a further service with the same volume.
  void add_reader(std::vector<std::string> constraints = {}) {
    ServiceSpec reader = spec(1);
    reader.name = "reader";
    reader.task.container = "data";
    reader.task.placement.constraints = std::move(constraints);
    apply(CreateService{id_of<ServiceId>("reader"), reader});
    pass(3);
  }
  std::string node_of_reader() const {
    for (const Task* task : store_.tasks_of(id_of<ServiceId>("reader"))) {
      const bool runs = task->status.state == TaskState::kRunning && is_wanted(*task);
      if (runs) return store_.node_name(task->node_id);
    }
    return "";
  }
  std::vector<control::LeftCopy> due() const { return control::due_left_copies(store_, summarize); }

  const WallTime marked_at_ = now_ + std::chrono::hours(1);
};

TEST_F(CopyChoiceTest, ASlotStartsEmptyOutsideItsNode) {
  start(true);
  EXPECT_EQ(kind_on("h3"), Kind::kRecorded);
  EXPECT_EQ(kind_on("h1"), Kind::kEmpty);
  EXPECT_EQ(kind_on("h1", 2), Kind::kAny);
}

TEST_F(CopyChoiceTest, ATaskThatWasPlacedBeforeTheRecordChangedDoesNotStartEmpty) {
  start(false);
  Task task = current().task;
  task.status.state = TaskState::kAssigned;
  report_files("h1");
  ASSERT_EQ(choose({"h1"}), "");
  const auto orders = control::orders_for_task(store_, service(), task, summarize);
  EXPECT_EQ(orders.at(0).kind, Kind::kRecorded);
}

TEST_F(CopyChoiceTest, AServiceThatOptsOutUsesTheFilesOfAnyNode) {
  db_.labels[kStableLabel] = "false";
  start(false);
  EXPECT_EQ(kind_on("h1"), Kind::kAny);
}

TEST_F(CopyChoiceTest, AServiceThatIsScaledUpUsesTheBoundFilesOfAnyNode) {
  db_.task.container = "/srv/web";
  start(false);
  EXPECT_EQ(kind_on("h1"), Kind::kEmpty);
  db_.replicas = 2;
  change();
  EXPECT_EQ(kind_on("h1"), Kind::kAny);
  EXPECT_EQ(kind_on("h2"), Kind::kAny);
}

TEST_F(CopyChoiceTest, ASetAsidePathCanBeChosenWhileTheServiceIsScaledToZero) {
  db_.task.container = "/srv/db";
  start(false);
  db_.replicas = 0;
  change();
  ASSERT_EQ(choose({"h2", 1, {"/srv/db.set-aside"}}), "");
  EXPECT_EQ(orders_on("h2").at(0).source, "/srv/db.set-aside");
  EXPECT_EQ(store_.slot_records_of("web").at(0)->left.size(), 1U);
}

TEST_F(CopyChoiceTest, AChoiceAndAMoveConcernTheSlotThatAScaleDownHasKept) {
  start(false);
  db_.replicas = 2;
  change();
  set_availability("h3", Availability::kDrain);
  pass(10);
  db_.replicas = 1;
  opt_out();  // Only then does a waiting slot go before a higher one.
  change();
  db_.labels.clear();
  change();
  const NodeId kept = current(2).task.node_id;
  ASSERT_FALSE(kept.empty());
  set_availability("h3", Availability::kActive);
  EXPECT_EQ(control::plan_move(store_, "web", "h3", summarize).value().from->id, kept);
  report_files("h3");
  EXPECT_THAT(choose({"h3"}), ::testing::HasSubstr("has no slot 1"));
  EXPECT_EQ(choose({"h3", 2}), "");
}

TEST_F(CopyChoiceTest, TheLabelMovesAPinThatTheUpdateDoesNotSet) {
  const auto pin = [](const char* node) { return "node.id==" + id_of<NodeId>(node).str(); };
  db_.task.placement.constraints = {pin("h3")};
  start(false);
  db_.labels[kDataNodesLabel] = "1=" + id_of<NodeId>("h2").str();
  control::repin_declared(store_, service(), true, db_);
  EXPECT_THAT(db_.task.placement.constraints, ::testing::ElementsAre(pin("h2")));
  db_.task.placement.constraints = {pin("h1")};
  control::repin_declared(store_, service(), true, db_);
  EXPECT_THAT(db_.task.placement.constraints, ::testing::ElementsAre(pin("h1")));
}

TEST_F(CopyChoiceTest, TheLabelReplacesAnEarlierConstraintThatNamesAnotherNode) {
  db_.task.placement.constraints = {"node.hostname==h3"};
  start(false);
  const std::string node = id_of<NodeId>("h2").str();
  db_.labels[kDataNodesLabel] = "1=" + node;
  control::repin_declared(store_, service(), true, db_);
  EXPECT_THAT(db_.task.placement.constraints, ::testing::ElementsAre("node.id==" + node));
}

TEST_F(CopyChoiceTest, AnotherSlotsVolumeIsNeverSetAside) {
  db_.replicas = 2;
  create(db_);
  pass(3);
  const NodeId second = current(2).task.node_id;
  ASSERT_NE(current(1).task.node_id, second);
  EXPECT_EQ(kind_on(store_.node_name(second)), Kind::kAny);
}

TEST_F(CopyChoiceTest, TheWarningOffersAnOutdatedCopyAndItsCommandStartsTheSlotThere) {
  db_.task.placement.constraints = {"node.hostname==h3"};
  start(true);
  report_outdated_copy("h2");
  set_availability("h3", Availability::kDrain);
  pass(4);
  EXPECT_THAT(
      orchestrator_.warnings().at(0).remedy,
      ::testing::HasSubstr("outdated copy on node h2, run `shoal service use-copy web h2`"));
  ASSERT_EQ(choose({"h2"}), "");
  EXPECT_EQ(kind_on("h2"), Kind::kChosen);
  EXPECT_GT(orders_on("h2").at(0).chosen_at, marked_at_);
  pass(10);
  EXPECT_THAT(running(), ::testing::ElementsAre(::testing::Pair("h2", 1U)));
  EXPECT_EQ(kind_on("h2"), Kind::kRecorded) << "a choice acts once";
}

TEST_F(CopyChoiceTest, OnlyAReportedCopyOfTheServiceCanBeChosen) {
  start(true);
  EXPECT_THAT(choose({"h1"}), ::testing::HasSubstr("has reported no files in volume data"));
  EXPECT_THAT(choose({"h1", 2}), ::testing::HasSubstr("has no slot 2"));
  EXPECT_THAT(choose({"h1", 1, {"logs.set-aside"}}), ::testing::HasSubstr("is not a copy"));
  EXPECT_THAT(choose({"h1", 1, {"data.set-aside"}}), ::testing::HasSubstr("has no copy"));
  const DataCopy copy{"data.set-aside", CopyState::kSetAside, now_, {}, "data"};
  apply(RecordCopies{id_of<NodeId>("h1"), {copy}});
  ASSERT_EQ(choose({"h1", 1, {"data.set-aside"}}), "");
  EXPECT_EQ(orders_on("h1").at(0).source, "data.set-aside");
}

TEST_F(CopyChoiceTest, TheLabelNamesACopyAgainOnlyWhenTheOperatorRepeatsIt) {
  db_.labels[kDataNodesLabel] = "1=" + id_of<NodeId>("h1").str();
  start(true);  // The label has no effect here, as after a move.
  declare(false);
  EXPECT_EQ(kind_on("h1"), Kind::kEmpty);
  declare(true);
  EXPECT_EQ(kind_on("h1"), Kind::kChosen);
}

TEST_F(CopyChoiceTest, ANewServiceIsToldOfTheAnonymousVolumeThatItTakesOver) {
  db_.task.container = "anonymous";
  start(false);
  Task task = current().task;
  task.status.anonymous_volumes = {{"/data", "web_data.1"}};
  apply(ReportTasks{task.node_id, {{task.id, task.status}}});
  propose();
  EXPECT_TRUE(control::inherited_volume_warnings(store_, service(), summarize).empty());
  const Service next{.id = id_of<ServiceId>("next"), .spec = db_};
  EXPECT_THAT(control::inherited_volume_warnings(store_, next, summarize),
              ::testing::ElementsAre(::testing::HasSubstr("web_data.1 at /data on node h3")));
}

TEST_F(CopyChoiceTest, TheCopyThatAReleaseLeavesIsMarkedWhenItsNodeReturns) {
  start(false);
  report_files("h3");
  set_state("h3", NodeState::kDown);
  pass(10);
  follow(current().task.status.message);
  const NodeId present = current().task.node_id;
  EXPECT_TRUE(due().empty());
  add_reader();
  EXPECT_EQ(node_of_reader(), store_.node_name(present)) << "the files on h3 no longer count";

  set_state("h3", NodeState::kReady);
  const std::vector<control::LeftCopy> copies = due();
  ASSERT_EQ(copies.size(), 1U);
  EXPECT_EQ(copies[0].home.node, id_of<NodeId>("h3"));
  EXPECT_EQ(copies[0].successor, present);
  EXPECT_THAT(copies[0].names, ::testing::ElementsAre("data"));
  commit({now_, 0, control::forget_left_copy(store_, copies[0])});
  pass(3);
  EXPECT_TRUE(due().empty());
}

TEST_F(CopyChoiceTest, AVolumeThatTheServiceNoLongerMountsStaysLive) {
  start(false);
  db_.task.container = "other";
  db_.labels[kDataNodesLabel] = "1=" + id_of<NodeId>("h1").str();
  declare(false);
  EXPECT_TRUE(due().empty());
}

TEST_F(CopyChoiceTest, AServiceWithTheSameDataFollowsAChoice) {
  start(false);
  add_reader({"node.hostname==h3"});
  report_files("h1");
  ASSERT_EQ(choose({"h1"}), "");
  pass(25);
  EXPECT_THAT(running(), ::testing::ElementsAre(::testing::Pair("h1", 1U)));
  EXPECT_EQ(node_of_reader(), "h1");
  ASSERT_FALSE(due().empty());
  EXPECT_THAT(due()[0].names, ::testing::ElementsAre("data"));
}

TEST_F(CopyChoiceTest, ACopyStaysLiveForAServiceThatCannotFollow) {
  start(false);
  add_reader({"node.hostname!=h1"});
  report_files("h1");
  ASSERT_EQ(choose({"h1"}), "");
  pass(25);
  EXPECT_EQ(node_of_reader(), "h3");
  ASSERT_EQ(due().size(), 1U);
  EXPECT_THAT(due()[0].names, ::testing::IsEmpty());
}

TEST_F(CopyChoiceTest, ATaskThatNeverRanLeavesTheChoiceOpen) {
  start(false);
  const DataCopy copy{"data.set-aside", CopyState::kSetAside, now_, {}, "data"};
  apply(RecordCopies{id_of<NodeId>("h1"), {copy}});
  frozen_ = id_of<NodeId>("h1");
  ASSERT_EQ(choose({"h1", 1, {"data.set-aside"}}), "");
  pass(3);
  const std::vector<const Task*> tasks = store_.tasks_of_node(frozen_);
  ASSERT_FALSE(tasks.empty());
  TaskStatus failed{TaskState::kFailed, now_};
  failed.container = "waited";
  apply(ReportTasks{frozen_, {{tasks.front()->id, failed}}});
  pass(3);
  EXPECT_EQ(orders_on("h1").at(0).source, "data.set-aside");
}

}  // namespace
}  // namespace shoal::manager
