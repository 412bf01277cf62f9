// What the leader stores about nodes and tasks.
#include <gmock/gmock.h>

#include "manager/dispatcher/task_reports.h"
#include "manager/liveness/liveness.h"
#include "manager/orchestrator/orchestrator_fixture.h"
#include "manager/wire/store_wire.h"
#include "model/node_conditions.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

class ConditionsTest : public OrchestratorTest {
 protected:
  // Takes the way of a proposal.
  void replicate(const Operation& operation) {
    const auto command = wire::decode_command(wire::encode_command({now_, 0, operation}));
    ASSERT_TRUE(command.ok()) << command.error().message;
    apply(command->operation);
  }
  std::vector<const Task*> web_tasks() const { return store_.tasks_of(id_of<ServiceId>("web")); }
};

TEST_F(ConditionsTest, ASecondConditionIsStored) {
  const auto id = id_of<NodeId>("h2");
  const auto worker = [&] { return *store_.node(id); };
  Liveness liveness(store_, {});
  liveness.watch(worker(), {});
  liveness.session_opened(id, {});
  liveness.health_reported(id, {{Code::kDiskStalled}, {Code::kContainerdUnreachable}});
  replicate(UpdateNode{.id = id, .status = liveness.status_update(worker())});
  EXPECT_TRUE(worker().status.conditions.contains(NodeCondition::kNoRuntime));
  EXPECT_TRUE(is_hung(worker()));
  EXPECT_EQ(worker().status.message, "containerd is unreachable");
  EXPECT_EQ(liveness.status_update(worker()), std::nullopt);
}

TEST_F(ConditionsTest, AReportedReasonIsStoredWhateverItsMessage) {
  create(spec(1));
  propose();
  const Task task = *web_tasks().at(0);
  const TaskStatus status{
      .state = TaskState::kStarting, .message = "new words", .reason = TaskReason::kStorageInUse};
  TaskReports reports(store_);
  reports.take(task.node_id, {{task.id, status}}, now_);
  replicate(reports.take_commands({}).at(0));
  EXPECT_EQ(store_.task(task.id)->status.reason, TaskReason::kStorageInUse);
}

TEST_F(ConditionsTest, APendingTaskGetsItsReasonFromAnyLeader) {
  create(spec(1));
  const Service& service = *store_.service(id_of<ServiceId>("web"));
  ChangeTasks change{service.id, service.revision};
  change.create.push_back(
      {.id = id_of<TaskId>("one"), .slot = 1, .message = "slot waits for node h2"});
  replicate(change);
  EXPECT_EQ(web_tasks().at(0)->status.reason, TaskReason::kSlotWaits);

  change.create[0].reason = TaskReason::kHomeHung;
  replicate(change);
  EXPECT_EQ(web_tasks().at(0)->status.reason, TaskReason::kHomeHung);
}

}  // namespace
}  // namespace shoal::manager
