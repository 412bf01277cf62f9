// The slots of a Compose project stay with their binds, and keep their hostnames.
#include "manager/control/slot_volumes.h"
#include "manager/orchestrator/slot_homes_fixture.h"
#include "model/container/project.h"

namespace shoal::manager {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class ProjectSlotsTest : public SlotHomesTest {
 protected:
  ProjectSlotsTest() {
    db_.task.container = "/srv/shop/data";
    db_.labels = {{kStackLabel, "shop"}, {kComposeProjectLabel, "shop"}};
  }

  AssignedTask assigned() const {
    AssignedTask out{.task = current().task};
    control::add_slot_settings(store_, *store_.service_named("web"), out);
    return out;
  }
  void crash_container(char digit) {
    const Task task = current().task;
    TaskStatus status = task.status;
    status.state = TaskState::kFailed;
    status.container = std::string(64, digit);
    apply(ReportTasks{task.node_id, {{task.id, status}}});
    pass(10);
  }
  void recreate() {
    apply(RemoveService{service().id});
    pass(3);
    apply(CreateService{id_of<ServiceId>("again"), db_});
    propose();
  }
};

TEST_F(ProjectSlotsTest, ABindWaitsForItsNodeUntilItIsReleased) {
  start(false);
  set_availability("h3", Availability::kDrain);
  pass(5);
  EXPECT_THAT(running(), IsEmpty());
  EXPECT_THAT(codes(), ElementsAre("slot-waiting"));
  follow(current().task.status.message);
  EXPECT_EQ(running().size(), 1U);
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(ProjectSlotsTest, AConstraintDoesNotMoveTheSlot) {
  start(false);
  db_.task.placement.constraints = {"node.hostname==h1"};
  change();
  EXPECT_THAT(running(), ElementsAre(testing::Pair("h3", 1U)));
  crash();
  EXPECT_FALSE(running().contains("h1"));
}

TEST_F(ProjectSlotsTest, AServiceCanOptOut) {
  db_.labels[kStableLabel] = "false";
  start(false);
  set_availability("h3", Availability::kDrain);
  pass(5);
  EXPECT_EQ(running().size(), 1U);
  EXPECT_THAT(codes(), IsEmpty());
}

TEST_F(ProjectSlotsTest, OnlyANewServiceMayCreateAUsedDirectoryAgain) {
  start(false);
  EXPECT_THAT(assigned().existing_paths, ElementsAre("/srv/shop/data"));
  recreate();
  EXPECT_EQ(current().node, "h3");
  EXPECT_THAT(assigned().existing_paths, IsEmpty());
}

TEST_F(ProjectSlotsTest, TheFirstHostnameOutlivesTasksAndTheService) {
  start(false);
  crash_container('a');
  crash_container('b');
  recreate();
  EXPECT_EQ(assigned().hostname, "aaaaaaaaaaaa");
}

TEST_F(ProjectSlotsTest, AHostnameOutlivesItsLabel) {
  db_.labels[kHostnamesLabel] = "1=Queue.";
  EXPECT_THAT(check(db_), testing::HasSubstr("invalid value"));
  db_.labels[kHostnamesLabel] = "1=queue";
  start(false);
  db_.labels.erase(kHostnamesLabel);
  change();
  crash_container('a');
  EXPECT_EQ(assigned().hostname, "queue");
}

TEST_F(ProjectSlotsTest, SeveralReplicasOfOtherServicesHaveNoRecordOfTheirBinds) {
  db_.replicas = 2;
  db_.labels.erase(kComposeProjectLabel);
  start(false);
  crash_container('a');
  EXPECT_TRUE(store_.slot_records().empty());
}

}  // namespace
}  // namespace shoal::manager
