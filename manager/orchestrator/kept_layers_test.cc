#include "manager/orchestrator/kept_layers.h"

#include <deque>

#include "manager/orchestrator/slot_homes_fixture.h"
#include "model/container/project.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// The service has no volume, and the cluster no task history.
class KeptLayersTest : public SlotHomesTest {
 protected:
  KeptLayersTest() {
    db_.task.container = "";
    db_.labels = {{kStackLabel, "shop"}, {kComposeProjectLabel, "shop"}, {kServerLabel, "true"}};
  }

  // The slot's task ends, and the next one is placed.
  void end_task(TaskState state, const std::string& container) {
    now_ = now_ + std::chrono::seconds(1);
    const Task task = current().task;
    TaskStatus status = task.status;
    status.state = state;
    status.at = now_;
    status.container = container;
    apply(ReportTasks{task.node_id, {{task.id, status}}});
    now_ = now_ + std::chrono::seconds(2);
    propose();
  }
  std::vector<std::string> earlier() const {
    return earlier_containers(store_, service(), current().task);
  }
};

TEST_F(KeptLayersTest, ACrashedTaskIsFollowedOnItsNodeWithItsFiles) {
  start(false);
  end_task(TaskState::kFailed, "a");
  EXPECT_EQ(current().node, "h3");
  EXPECT_THAT(earlier(), ElementsAre("a"));
}

TEST_F(KeptLayersTest, AServiceOfAnEarlierReleaseKeepsNoFiles) {
  db_.labels.erase(kServerLabel);
  start(false);
  end_task(TaskState::kFailed, "a");
  EXPECT_THAT(earlier(), IsEmpty());
}

TEST_F(KeptLayersTest, ASlotLeavesANodeAfterTwoQuickFailures) {
  start(false);
  end_task(TaskState::kFailed, "a");
  end_task(TaskState::kFailed, "b");
  EXPECT_THAT(current().node, ::testing::AnyOf("h1", "h2"));
  EXPECT_THAT(earlier(), IsEmpty());
}

TEST_F(KeptLayersTest, RejectedTasksDoNotPushTheFilesOutOfTheHistory) {
  db_.task.placement.constraints = {"node.hostname==h3"};
  start(false);
  end_task(TaskState::kFailed, "a");
  rejecting_ = id_of<NodeId>("h3");
  pass(120);
  std::vector<std::string> containers;
  for (const Task* task : store_.tasks_of(service().id)) {
    containers.push_back(task->status.container);
  }
  EXPECT_THAT(containers, ::testing::Contains("a"));
}

class LayerHoldersTest : public ::testing::Test {
 protected:
  LayerHoldersTest() {
    service_.spec.labels = {
        {kStackLabel, "shop"}, {kComposeProjectLabel, "shop"}, {kServerLabel, "true"}};
  }

  // Adds a task that was created after the others, and has ended after them.
  Task& add(const std::string& container, uint64_t revision = 1, const std::string& node = "h1",
            TaskState state = TaskState::kFailed) {
    Task& task = tasks_.emplace_back();
    task.revision = revision;
    task.node_id = NodeId(node);
    task.version = tasks_.size();
    task.created_at = WallTime() + std::chrono::seconds(static_cast<int64_t>(tasks_.size()));
    task.status.state = state;
    task.status.container = container;
    return task;
  }
  std::vector<std::string> holders(uint64_t revision = 1) const {
    std::vector<const Task*> all;
    all.reserve(tasks_.size());
    for (const Task& task : tasks_) all.push_back(&task);
    std::vector<std::string> out;
    for (const Task* task : layer_holders(service_, all, revision)) {
      out.push_back(task->status.container);
    }
    return out;
  }

  Service service_;
  std::deque<Task> tasks_;
};

TEST_F(LayerHoldersTest, OtherSettingsStartAfreshAndSoDoesTheirRollback) {
  add("a");
  EXPECT_THAT(holders(2), IsEmpty());
  add("b", 2);
  EXPECT_THAT(holders(1), IsEmpty());
}

TEST_F(LayerHoldersTest, ASlotThatReturnsToANodeFindsNoOutdatedFiles) {
  add("a");
  add("b", 1, "h2");
  EXPECT_THAT(holders(), ElementsAre("b"));
  add("c");
  EXPECT_THAT(holders(), ElementsAre("c"));
}

TEST_F(LayerHoldersTest, ATaskThatOutlastsAFailedUpdateKeepsItsFiles) {
  Task& old = add("a", 1, "h1", TaskState::kShutdown);
  old.desired = TaskState::kShutdown;
  add("b", 2);
  old.version = 3;
  EXPECT_THAT(holders(), ElementsAre("a"));
}

TEST_F(LayerHoldersTest, OnlyTheLastRejectedTaskOfTheNodeMayHaveTheFiles) {
  add("a");
  for (const char* container : {"b", "c", ""}) add(container, 1, "h1", TaskState::kRejected);
  add("d", 1, "h2", TaskState::kRejected);
  EXPECT_THAT(holders(), ElementsAre("c", "a"));
}

TEST_F(LayerHoldersTest, AJobKeepsItsFilesWhenItIsStartedAgain) {
  service_.spec.mode = ServiceMode::kReplicatedJob;
  service_.revision = 2;
  service_.former[1] = service_.spec.task;
  add("a", 1, "h1", TaskState::kComplete);
  EXPECT_THAT(holders(2), ElementsAre("a"));
  service_.schedule.emplace();
  EXPECT_THAT(holders(2), IsEmpty());
}

}  // namespace
}  // namespace shoal::manager
