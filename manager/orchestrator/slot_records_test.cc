// The record of a slot's data outlives its service, and ends with its volume or a release.
#include "manager/control/data_moves.h"
#include "manager/control/slot_volumes.h"
#include "manager/orchestrator/slot_homes_fixture.h"
#include "manager/wire/store_wire.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SlotRecordsTest : public SlotHomesTest {
 protected:
  // A new leader starts from a snapshot, as after a restore.
  void restore() {
    const auto objects = wire::decode_snapshot(wire::encode_snapshot(store_.objects()));
    ASSERT_TRUE(objects.ok());
    Store loaded;
    for (const Object& object : *objects) loaded.load(object);
    ASSERT_TRUE(loaded.finish_load(store_.applied_index()).ok());
    EXPECT_TRUE(loaded.slot_records() == store_.slot_records());
    store_ = std::move(loaded);
    std::destroy_at(&orchestrator_);
    std::construct_at(&orchestrator_, store_, rng_, summarize)->become_leader();
  }
  ServiceId id() const { return store_.service_named("web")->id; }
  void remove() {
    apply(RemoveService{id()});
    pass(3);
  }
  // Proposes a request as the API does, and returns the error message.
  std::string submit(Operation operation) {
    Command command{now_, rng_.next(), std::move(operation)};
    const Status declared = control::declare_data_nodes(store_, summarize, command);
    if (!declared) return declared.error().message;
    apply(wire::decode_command(wire::encode_command(command))->operation);
    pass(10);
    return "";
  }
  std::string deploy() {
    if (store_.service_named("web") != nullptr) return submit(UpdateService{id(), 0, db_});
    return submit(CreateService{id_of<ServiceId>("s" + std::to_string(++created_)), db_});
  }
  void redeploy() {
    remove();
    restore();
    deploy();
  }
  void scale(uint32_t replicas) {
    db_.replicas = replicas;
    EXPECT_EQ(deploy(), "");
  }
  void drain(const std::string& node) {
    set_availability(node, Availability::kDrain);
    pass(4);
  }
  void release() {
    const std::string remedy = orchestrator_.warnings().at(0).remedy;
    db_.labels[kReleaseLabel] = remedy.substr(remedy.find('=') + 1, kShortTaskId);
    EXPECT_EQ(check(db_, store_.service(id())), "");
    deploy();
    db_.labels.erase(kReleaseLabel);
  }
  bool needed_on(const std::string& node) const {
    return control::needed_volumes(store_, *store_.node(id_of<NodeId>(node)), summarize)
        .contains("data");
  }
  void remove_volume(const std::string& node, const std::string& name = "data") {
    submit(control::forget_volumes(store_, id_of<NodeId>(node), {name}));
  }
  void declare(const std::string& node) {
    db_.labels[kDataNodesLabel] = "1=" + id_of<NodeId>(node).str();
  }

  // Leaves one replica, in slot 2, and older data of slot 1 on h3. Returns the replica's node.
  std::string keep_only_slot_2() {
    start(false);
    scale(2);
    drain("h3");
    opt_out();
    scale(1);
    db_.labels.clear();
    deploy();
    set_availability("h3", Availability::kActive);
    return current(2).node;
  }

  int created_ = 0;
};

TEST_F(SlotRecordsTest, ARedeployedStableSlotWaitsForItsDrainedNode) {
  start(true);
  drain("h3");
  redeploy();
  EXPECT_THAT(codes(), ElementsAre("slot-waiting"));
  set_availability("h3", Availability::kActive);
  pass(3);
  EXPECT_EQ(current().node, "h3");
}

TEST_F(SlotRecordsTest, ASoleReplicaReturnsToItsSlot) {
  const std::string node = keep_only_slot_2();
  ASSERT_NE(node, "");
  const auto expect_slot_2 = [&](const char* after) {
    EXPECT_EQ(running(), (std::map<std::string, size_t>{{node, 1}})) << after;
    EXPECT_EQ(current(2).node, node) << after;
  };
  scale(0);
  EXPECT_THAT(control::present_slots(store_, service()), ElementsAre(2U));
  scale(1);
  expect_slot_2("no replica");
  for (const uint32_t replicas : {3U, 2U, 1U}) scale(replicas);
  expect_slot_2("more replicas");
  redeploy();
  EXPECT_EQ(current(2).node, node);
  EXPECT_EQ(current(1).node, "");
}

TEST_F(SlotRecordsTest, AScaleDownWithAnUpdateKeepsTheSoleSlotThatWaits) {
  start(false);
  scale(0);
  drain("h3");
  scale(2);
  db_.task.image = "web:2";
  scale(1);
  EXPECT_THAT(running(), IsEmpty());
  EXPECT_THAT(codes(), ElementsAre("slot-waiting"));
}

TEST_F(SlotRecordsTest, TheLabelDoesNotMissASoleReplicaInAnotherSlot) {
  keep_only_slot_2();
  declare("h3");
  EXPECT_THAT(deploy(), HasSubstr("is in slot 2: use 2="));
  redeploy();
  EXPECT_EQ(current(1).node, "h3");
}

TEST_F(SlotRecordsTest, OtherSlotsReturnIfTheyCanAndWarnOtherwise) {
  opt_out();
  start(false);
  redeploy();
  EXPECT_EQ(current().node, "h3");
  remove();
  drain("h3");
  deploy();
  EXPECT_EQ(current().task.status.state, TaskState::kRunning);
  EXPECT_THAT(codes(), ElementsAre("volume-left-behind"));
  EXPECT_TRUE(needed_on("h3"));
  release();
  EXPECT_FALSE(needed_on("h3"));
}

TEST_F(SlotRecordsTest, AVolumeIsLocatedAtItsNewestHomeAfterItsServiceWasRemoved) {
  opt_out();
  const auto located = [this] { return control::locate_volumes(store_, {"data", "other"}); };
  start(false);
  remove();
  EXPECT_THAT(located(), ElementsAre(testing::Pair("data", id_of<NodeId>("h3"))));
  drain("h3");
  deploy();
  EXPECT_THAT(located(), ElementsAre(testing::Pair("data", current().task.node_id)));
  EXPECT_NE(current().node, "h3");
}

TEST_F(SlotRecordsTest, ARemovedNodeIsAwaitedUntilItIsReleased) {
  start(true);
  apply(RemoveNode{id_of<NodeId>("h3"), true});
  redeploy();
  EXPECT_THAT(current().task.status.message, HasSubstr("h3 (removed from the cluster)"));
  Node again = *store_.node(id_of<NodeId>("h2"));
  again.id = id_of<NodeId>("x");
  again.description.hostname = "h3";
  apply(CreateNode{again});
  pass(2);
  EXPECT_TRUE(needed_on("x"));
  release();
  redeploy();
  EXPECT_EQ(current().task.node_id, again.id);
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(SlotRecordsTest, AVolumeIsMountedUntilItsServiceIsRemoved) {
  start(true);
  EXPECT_EQ(control::service_mounting(store_, "data", summarize), store_.service(id()));
  EXPECT_EQ(control::service_mounting(store_, "other", summarize), nullptr);
  remove();
  EXPECT_EQ(control::service_mounting(store_, "data", summarize), nullptr);
}

TEST_F(SlotRecordsTest, OnlyTheRemovalOfItsOwnVolumeEndsAHome) {
  start(true);
  remove_volume("h3");  // This report is late: the task runs.
  drain("h3");
  remove_volume("h2");
  remove_volume("h3", "other");
  EXPECT_THAT(codes(), ElementsAre("slot-waiting"));
  remove_volume("h3");
  EXPECT_THAT(codes(), IsEmpty());
  const std::string node = current().node;
  remove();
  remove_volume(node);
  EXPECT_EQ(store_.slot_records().size(), 0U);
}

TEST_F(SlotRecordsTest, ANamesakeWithOtherVolumesNeitherWaitsNorErasesTheHome) {
  start(true);
  drain("h3");
  db_.task.container = "other";
  redeploy();
  EXPECT_THAT(codes(), IsEmpty());
  db_.task.container = "data";
  redeploy();
  EXPECT_THAT(current().task.status.message, HasSubstr("waits for node h3"));
}

TEST_F(SlotRecordsTest, AnOldTaskOnADownNodeDoesNotBecomeTheNewestHome) {
  opt_out();
  start(false);
  set_state("h3", NodeState::kDown);
  remove();
  deploy();
  const std::string node = current().node;
  remove();
  set_state("h3", NodeState::kReady);
  pass(3);
  deploy();
  EXPECT_EQ(current().node, node);
}

TEST_F(SlotRecordsTest, HomesAreCarriedOverFromAStoreWithoutRecords) {
  start(false);
  scale(0);
  Store old;
  for (const Object& object : store_.objects()) {
    if (!std::holds_alternative<SlotRecord>(object)) old.load(object);
  }
  ASSERT_TRUE(old.finish_load(store_.applied_index()).ok());
  store_ = std::move(old);
  restore();
  EXPECT_EQ(store_.slot_records().size(), 0U);
  EXPECT_TRUE(needed_on("h3"));
  pass();
  EXPECT_EQ(store_.slot_records().size(), 1U);
  redeploy();
  scale(1);
  EXPECT_EQ(current().node, "h3");
}

TEST_F(SlotRecordsTest, AServiceNeedsItsVolumesUntilItIsRemoved) {
  start(true);
  scale(0);
  EXPECT_TRUE(needed_on("h3"));
  EXPECT_FALSE(needed_on("h2"));
  remove();
  EXPECT_FALSE(needed_on("h3"));
  db_.mode = ServiceMode::kGlobal;
  deploy();
  drain("h2");
  EXPECT_TRUE(needed_on("h2"));
}

TEST_F(SlotRecordsTest, ADeclaredNodeReplacesTheRecordAndOutlivesItsLabel) {
  declare("h3");
  scale(0);
  db_.labels.clear();
  restore();
  scale(1);
  EXPECT_EQ(current().node, "h3");
  declare("h2");
  scale(0);
  db_.labels.clear();
  scale(1);
  EXPECT_EQ(current().node, "h2");
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(SlotRecordsTest, ALabelThatStaysOrIsRolledBackDeclaresNothing) {
  opt_out();
  declare("h3");
  deploy();
  drain("h3");
  const std::string node = current().node;
  set_availability("h3", Availability::kActive);
  scale(0);
  scale(1);
  EXPECT_EQ(current().node, node);
  db_.labels.clear();
  scale(0);
  submit(UpdateService{id(), 0, {}, true});
  EXPECT_EQ(current().node, node);
}

TEST_F(SlotRecordsTest, InvalidDeclarationsAreRefused) {
  const std::string h1 = id_of<NodeId>("h1").str();
  const std::vector<std::string> values{
      "", "1=h1", h1, "0=" + h1, "1=" + h1 + ",", "4294967297=" + h1, "1=" + h1 + ",1=" + h1};
  for (const std::string& value : values) {
    db_.labels[kDataNodesLabel] = value;
    EXPECT_THAT(check(db_), HasSubstr("SLOT=NODE")) << value;
  }
  declare("h9");
  EXPECT_THAT(deploy(), HasSubstr("unknown node"));
  db_.mode = ServiceMode::kGlobal;
  EXPECT_THAT(check(db_), HasSubstr("only to a replicated service"));
}

TEST_F(SlotRecordsTest, TheStoreRefusesAStaleRecordAndBoundsThoseOfRemovedServices) {
  start(false);
  SlotRecord record = *store_.slot_records_of("web").at(0);
  record.version = 0;
  EXPECT_THAT(refusal(RecordSlots{{record}}), HasSubstr("changed by another request"));
  record.service = "oldest";
  run(RecordSlots{{record}});
  RecordSlots many;
  record.service = "newer";
  for (; record.slot < kMaxSlotRecords; ++record.slot) many.slots.push_back(record);
  run(std::move(many));
  EXPECT_EQ(store_.slot_records().size(), kMaxSlotRecords);
  EXPECT_THAT(store_.slot_records_of("oldest"), IsEmpty());
  EXPECT_EQ(store_.slot_records_of("web").size(), 1U);
}

}  // namespace
}  // namespace shoal::manager
