#include "manager/orchestrator/recovery_wait.h"

#include <gmock/gmock.h>

#include "manager/orchestrator/slot_homes_fixture.h"
#include "model/health_report.h"

namespace shoal::manager {
namespace {

using testing::HasSubstr;
using testing::Not;

class RecoveryWaitTest : public SlotHomesTest {
 protected:
  void set(const std::string& node, const NodeRecovery& recovery) {
    apply(RecoverNode{id_of<NodeId>(node), recovery});
  }
  void recover() {
    for (const char* name : {"h1", "h2", "h3"}) set(name, {.awaited_since = now_});
    pass();
  }
  std::string warning() {
    pass();
    for (const HealthWarning& each : orchestrator_.warnings()) {
      if (each.code == "recovery-waiting") return each.text();
    }
    return "";
  }
};

TEST_F(RecoveryWaitTest, AStableServiceWaitsUntilEveryNodeHasReportedAndNoneRunsIt) {
  start(true);
  set_availability("h1", Availability::kDrain);  // That may have changed after the backup.
  recover();
  EXPECT_THAT(warning(), HasSubstr("nodes h1, h2, h3"));
  set("h3", {});
  set("h2", {.stopping = {"web"}});
  EXPECT_THAT(warning(), HasSubstr("`shoal node rm --force h1`"));
  set("h1", {.stopping = {"other"}});
  EXPECT_THAT(warning(), HasSubstr("node h2 is still stopping"));
  set("h2", {.stopping = {""}});
  EXPECT_NE(warning(), "");
  set("h2", {});
  EXPECT_EQ(warning(), "");
}

TEST_F(RecoveryWaitTest, NeitherTimeNorAnElectionEndsTheWaitButARemovalDoes) {
  start(true);
  set("h2", {.awaited_since = now_});
  set_state("h2", NodeState::kDown);
  now_ = now_ + std::chrono::hours(24 * 400);
  orchestrator_.become_leader();
  EXPECT_THAT(warning(), HasSubstr("node h2"));
  apply(RemoveNode{id_of<NodeId>("h2"), true});
  EXPECT_EQ(warning(), "");
}

TEST_F(RecoveryWaitTest, OnlyServicesThatWouldWaitForAFailedNodeWait) {
  opt_out();
  start(false);
  recover();
  EXPECT_EQ(warning(), "");
  Service other = service();
  other.spec.labels.clear();
  EXPECT_TRUE(has_waiting_slots(store_, other, summarize));
  other.spec.task.container = "nfs";
  EXPECT_TRUE(has_waiting_slots(store_, other, summarize));
  other.spec.task.container.clear();
  EXPECT_FALSE(has_waiting_slots(store_, other, summarize)) << "it has no data";
  other.spec.labels[kStableLabel] = "true";
  EXPECT_TRUE(has_waiting_slots(store_, other, summarize));
  other.spec.mode = ServiceMode::kGlobal;
  EXPECT_FALSE(has_waiting_slots(store_, other, summarize));
}

TEST_F(RecoveryWaitTest, ANewServiceWaitsOnlyForATaskOfItsName) {
  recover();
  start(true);
  EXPECT_EQ(warning(), "");
  set("h2", {.stopping = {"web"}});
  EXPECT_NE(warning(), "");
}

TEST_F(RecoveryWaitTest, AServiceThatIsCreatedAgainStillWaits) {
  start(true);
  recover();
  apply(RemoveService{service().id});
  pass(3);
  EXPECT_EQ(warning(), "");
  apply(CreateService{id_of<ServiceId>("again"), db_});
  EXPECT_NE(warning(), "");
}

TEST_F(RecoveryWaitTest, AnUpdateDoesNotStopATaskWhoseSuccessorWouldWait) {
  start(true);
  const TaskId running = current().task.id;
  recover();
  db_.task.image = "web:2";
  change();
  EXPECT_EQ(current().task.id, running);
  EXPECT_EQ(service().update.state, UpdateState::kUpdating);
  for (const char* name : {"h1", "h2", "h3"}) set(name, {});
  pass(25);
  EXPECT_EQ(current().task.revision, service().revision);
  EXPECT_EQ(service().update.state, UpdateState::kCompleted);
}

TEST_F(RecoveryWaitTest, TheCommandReleasesSilentHostsButNotATaskThatIsKnownToRun) {
  start(true);
  recover();
  set("h3", {.elsewhere = {{"web", "h9"}}});
  set("h2", {.stopping = {"web"}});
  EXPECT_THAT(warning(), HasSubstr("node h1, or on host h9"));
  follow(warning());
  EXPECT_THAT(warning(), HasSubstr("node h2 is still stopping"));
  EXPECT_THAT(warning(), Not(HasSubstr("shoal.release")));
  set_state("h2", NodeState::kDown);
  EXPECT_EQ(warning(), "");
}

TEST_F(RecoveryWaitTest, TheTwoKindsOfReleaseKeepEachOther) {
  start(true);
  recover();
  follow(warning());
  set_state("h3", NodeState::kDown);
  pass(3);
  ASSERT_EQ(current().task.status.reason, TaskReason::kSlotWaits) << "the data was not released";
  follow(current().task.status.message);
  EXPECT_EQ(current().task.status.state, TaskState::kRunning);
  EXPECT_EQ(warning(), "");
}

TEST_F(RecoveryWaitTest, AReleaseDoesNotCoverALaterRecovery) {
  start(true);
  recover();
  follow(warning());
  std::vector<Object> objects = store_.objects();
  ++std::get<Cluster>(objects.front()).generation;
  Store later;
  for (const Object& object : objects) later.load(object);
  ASSERT_TRUE(later.finish_load(store_.applied_index()).ok());
  const HealthWarning again = recovery_warning(later, service()).value_or(HealthWarning());
  EXPECT_THAT(again.remedy, HasSubstr(recovery_token(store_) + "," + recovery_token(later)));
}

TEST_F(RecoveryWaitTest, PlacementAwaitsOnlyNodesThatCanReportAndOnlyForAWhile) {
  start(false);
  EXPECT_FALSE(awaits_reports(store_, now_));
  const WallTime recovered_at = now_;
  recover();
  EXPECT_FALSE(awaits_reports(store_, recovered_at + kMaxReportWait));
  set_state("h1", NodeState::kDown);
  set_state("h2", NodeState::kDown);
  EXPECT_TRUE(awaits_reports(store_, recovered_at));
  set("h3", {.stopping = {"web"}});
  EXPECT_FALSE(awaits_reports(store_, recovered_at));
}

}  // namespace
}  // namespace shoal::manager
