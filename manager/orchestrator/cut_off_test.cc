// What happens to the tasks of a node that gossips without a session, or that has no containerd.
#include "manager/orchestrator/orchestrator_fixture.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

class CutOffTest : public OrchestratorTest {
 protected:
  using Counts = std::map<std::string, size_t>;

  void set_status(NodeState state, const NodeConditions& conditions = {}) {
    apply(UpdateNode{.id = id_of<NodeId>("h3"), .status = node_status(state, conditions)});
  }
  void cut_off() { set_status(NodeState::kDown, only_condition(NodeCondition::kNoSession)); }
  void start(const ServiceSpec& wanted) {
    create(wanted);
    propose();
    pass(2);
  }
  static ServiceSpec global() {
    ServiceSpec out = spec(0);
    out.mode = ServiceMode::kGlobal;
    return out;
  }
  size_t total() const {
    size_t count = 0;
    for (const Task* task : store_.tasks_of(id_of<ServiceId>("web"))) count += !task->is_over();
    return count;
  }
  UpdateState update_state() const { return store_.service(id_of<ServiceId>("web"))->update.state; }
};

TEST_F(CutOffTest, RunningTasksStayUntilTheNodeFallsSilent) {
  start(spec(3));
  cut_off();
  update(spec(5));
  pass(3);
  EXPECT_EQ(running(), (Counts{{"h1", 2}, {"h2", 2}, {"h3", 1}}));
  set_status(NodeState::kDown);
  pass(3);
  EXPECT_FALSE(running().contains("h3"));
}

TEST_F(CutOffTest, UnacceptedTasksMoveWhateverTheRestartPolicy) {
  ServiceSpec once = spec(3);
  once.task.restart.condition = RestartCondition::kNone;
  create(once);
  propose();
  cut_off();
  pass(3);
  EXPECT_EQ(running()["h1"] + running()["h2"], 3U);
  set_state("h3", NodeState::kReady);
  pass(3);
  EXPECT_EQ(total(), 3U);
  EXPECT_TRUE(store_.endpoints_of_node(id_of<NodeId>("h3")).empty());
}

TEST_F(CutOffTest, DrainMovesRunningTasks) {
  start(spec(3));
  cut_off();
  set_availability("h3", Availability::kDrain);
  pass(3);
  EXPECT_EQ(running()["h1"] + running()["h2"], 3U);
}

TEST_F(CutOffTest, ARollingUpdateDoesNotWaitForTheNode) {
  start(spec(3));
  cut_off();
  ServiceSpec next = spec(3);
  next.task.image = "web:2";
  update(next);
  pass(30);
  EXPECT_EQ(update_state(), UpdateState::kCompleted);
  EXPECT_EQ(running()["h1"] + running()["h2"], 3U);
}

TEST_F(CutOffTest, AGlobalServiceSkipsTheNodeUntilItReturns) {
  create(global());
  propose();
  cut_off();
  pass(3);
  EXPECT_EQ(running(), (Counts{{"h1", 1}, {"h2", 1}}));
  set_state("h3", NodeState::kReady);
  pass(3);
  EXPECT_EQ(running(), (Counts{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
  EXPECT_EQ(total(), 3U);
}

TEST_F(CutOffTest, AGlobalUpdateResumesWhenTheNodeReturns) {
  start(global());
  cut_off();
  ServiceSpec next = global();
  next.task.image = "web:2";
  update(next);
  pass(30);
  EXPECT_EQ(update_state(), UpdateState::kCompleted);
  EXPECT_EQ(running()["h3"], 1U);
  set_state("h3", NodeState::kReady);
  pass(30);
  const Service& service = *store_.service(id_of<ServiceId>("web"));
  for (const Task* task : store_.tasks_of(service.id)) {
    EXPECT_EQ(task->is_over(), task->revision != service.revision);
  }
}

TEST_F(CutOffTest, AHostThatShutsDownGetsNoTaskUntilItIsBack) {
  set_status(NodeState::kReady, only_condition(NodeCondition::kShuttingDown));
  start(global());
  EXPECT_EQ(running(), (Counts{{"h1", 1}, {"h2", 1}}));
  set_status(NodeState::kReady);
  pass(3);
  EXPECT_EQ(running(), (Counts{{"h1", 1}, {"h2", 1}, {"h3", 1}}));
}

TEST_F(CutOffTest, ANodeWithoutContainerdIsChosenLast) {
  set_status(NodeState::kReady, only_condition(NodeCondition::kNoRuntime));
  start(spec(4));
  EXPECT_EQ(running(), (Counts{{"h1", 2}, {"h2", 2}}));
}

}  // namespace
}  // namespace shoal::manager
