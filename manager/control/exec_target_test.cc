#include "manager/control/exec_target.h"

#include <set>

#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

class ExecTargetTest : public StoreTest {
 protected:
  // The service's ID starts with `id`.
  void add_service(const std::string& id, const std::string& name,
                   ServiceMode mode = ServiceMode::kReplicated) {
    CreateService create;
    create.id = id_of<ServiceId>(id);
    create.spec.name = name;
    create.spec.mode = mode;
    create.spec.task.image = "busybox";
    ASSERT_EQ(refusal(create), "");
  }
  void add_host(const std::string& id, const std::string& hostname) {
    Node node = test_node(id);
    node.description.hostname = hostname;
    ASSERT_EQ(refusal(CreateNode{node}), "");
  }
  ChangeTasks change(const std::string& service) {
    ChangeTasks op;
    op.service = id_of<ServiceId>(service);
    op.revision = store_.service(op.service)->revision;
    return op;
  }
  void add_task(const std::string& service, const std::string& id, uint32_t slot,
                const std::string& node, TaskState state = TaskState::kRunning) {
    now_ = now_ + std::chrono::seconds(1);
    ChangeTasks op = change(service);
    PlacedTask& placed = op.create.emplace_back();
    placed.id = id_of<TaskId>(id);
    placed.slot = slot;
    placed.node = id_of<NodeId>(node);
    ASSERT_EQ(refusal(op), "");
    ReportTasks reports;
    reports.node = placed.node;
    TaskReport& report = reports.reports.emplace_back();
    report.id = placed.id;
    report.status.state = state;
    report.status.container = "container of " + id;
    ASSERT_EQ(refusal(reports), "");
  }
  // Returns the `id` that add_task() was given, or the error.
  std::string chosen(const std::string& text) {
    const auto target = find_exec_target(
        store_, text, [this](const NodeId& node) { return !unreachable_.contains(node); });
    if (!target) return target.error().message;
    EXPECT_EQ(target->service->id, target->task->service_id);
    const std::string id = target->task->id.str();
    return id.substr(0, id.find('q'));
  }

  std::set<NodeId> unreachable_;
};

TEST_F(ExecTargetTest, ASlotNamesItsTask) {
  add_service("s1", "web");
  add_task("s1", "ten", 10, "h1");
  add_task("s1", "two", 2, "h2");
  add_task("s1", "one", 1, "h3");
  EXPECT_EQ(chosen("web"), "one");
  EXPECT_EQ(chosen("web.1"), "one");
  EXPECT_EQ(chosen("web.10"), "ten");
  EXPECT_EQ(chosen("s1qq.2"), "two");
  EXPECT_EQ(chosen("web.2." + id_of<TaskId>("two").str()), "two");
  EXPECT_EQ(
      chosen("web.3"),
      "service web has no running task in slot 3: list its tasks with `shoal service ps web`");
  for (const std::string& text : {std::string("web."), std::string("web.0"), std::string("web.h1"),
                                  "web.1." + id_of<TaskId>("two").str()}) {
    EXPECT_THAT(chosen(text), testing::StartsWith("service web has no running task in slot"));
  }
  EXPECT_EQ(chosen("wbe.1"), "no such service: wbe");
  for (const char* text : {"", ".", ".1", "..", ".web"}) {
    EXPECT_THAT(chosen(text), testing::StartsWith("no such service")) << text;
  }
}

TEST_F(ExecTargetTest, ATasksIdMustBeLongEnoughToBeNoMistypedName) {
  add_service("s1", "web");
  add_task("s1", "one", 1, "h1", TaskState::kFailed);
  add_task("s1", "two", 2, "h2");
  const std::string id = id_of<TaskId>("two").str();
  EXPECT_EQ(chosen(id), "two");
  EXPECT_EQ(chosen(id.substr(0, 12)), "two");
  EXPECT_EQ(chosen("two"), "no such service: two");
  EXPECT_THAT(chosen(id_of<TaskId>("one").str()), testing::HasSubstr("is not running"));
}

TEST_F(ExecTargetTest, OnlyATaskWhoseContainerRunsQualifies) {
  add_service("s1", "web");
  add_task("s1", "failed", 1, "h1", TaskState::kFailed);
  add_task("s1", "pulling", 2, "h1", TaskState::kPreparing);
  add_service("s2", "other");
  add_task("s2", "foreign", 1, "h1");
  EXPECT_EQ(chosen("web"),
            "service web has no running task: list its tasks with `shoal service ps web`");
  add_task("s1", "unhealthy", 3, "h1", TaskState::kStarting);
  EXPECT_EQ(chosen("web"), "unhealthy");
  add_task("s1", "healthy", 4, "h2");
  EXPECT_EQ(chosen("web"), "healthy");
  EXPECT_EQ(chosen("web.3"), "unhealthy");
}

TEST_F(ExecTargetTest, TasksThatStopOrCannotBeReachedComeLast) {
  add_service("s1", "web");
  add_task("s1", "old", 1, "h1");
  add_task("s1", "two", 2, "h2");
  ChangeTasks stop = change("s1");
  stop.stop = {id_of<TaskId>("old")};
  ASSERT_EQ(refusal(stop), "");
  EXPECT_EQ(chosen("web"), "two");
  EXPECT_EQ(chosen("web.1"), "old");
  add_task("s1", "new", 1, "h3");
  EXPECT_EQ(chosen("web.1"), "new");
  unreachable_.insert(id_of<NodeId>("h3"));
  EXPECT_EQ(chosen("web"), "two");
}

TEST_F(ExecTargetTest, AGlobalServiceTakesANode) {
  add_host("n4", "db.example.com");
  add_host("n5", "h2");
  add_service("s1", "agent", ServiceMode::kGlobal);
  add_task("s1", "a2", 0, "h2");
  add_task("s1", "a4", 0, "n4");
  EXPECT_EQ(chosen("agent.h2"), "a2");
  EXPECT_EQ(chosen("agent.db.example.com"), "a4");
  EXPECT_EQ(chosen("agent." + id_of<NodeId>("n4").str()), "a4");
  EXPECT_THAT(chosen("agent.h1"), testing::HasSubstr("has no running task on node h1"));
  add_task("s1", "a5", 0, "n5");
  EXPECT_THAT(chosen("agent.h2"), testing::StartsWith("several nodes have the hostname h2"));
  EXPECT_EQ(chosen("agent." + id_of<NodeId>("n5").str()), "a5");
}

TEST_F(ExecTargetTest, TheLongestServiceNameApplies) {
  add_service("s1", "web");
  add_task("s1", "short1", 1, "h1");
  add_task("s1", "short2", 2, "h1");
  add_service("s2", "web.2");
  add_task("s2", "long1", 1, "h2");
  add_task("s2", "long2", 2, "h2");
  EXPECT_EQ(chosen("web.1"), "short1");
  EXPECT_EQ(chosen("web.2"), "long1");
  EXPECT_EQ(chosen("web.2.2"), "long2");
  EXPECT_EQ(chosen("s1.2"), "short2");
  EXPECT_THAT(chosen("web.2.3"), testing::StartsWith("service web.2 has no running task"));
}

}  // namespace
}  // namespace shoal::manager::control
