// The leader works on a service with many placed tasks in slices, and reaches the same result.
#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

class SlicesTest : public HandoverTest {
 protected:
  static constexpr uint32_t kMany = 3000;

  SlicesTest() {
    web_.task.networks.clear();
    web_.replicas = kMany;
    web_.update.parallelism = 0;
  }
  std::unique_ptr<Decision> next_plan() {
    return orchestrator_.preview(service().id, Orchestrator::Scope::kIncremental, now_);
  }
  // A plan sees one window of slots, and one slot of each other kind.
  void expect_small_plans() {
    for (int turns = 0; turns < 100; ++turns) {
      const std::unique_ptr<Decision> decision = next_plan();
      std::set<uint32_t> slots;
      for (const Task* task : decision->tasks) slots.insert(task->slot);
      EXPECT_LE(slots.size(), kSlotsPerPlan + 10);
      auto proposals = next_proposals();
      if (proposals.empty()) return;
      apply(std::move(proposals.front().operation));
      orchestrator_.answered(proposals.front().service, true, now_);
    }
    ADD_FAILURE() << "the orchestrator does not come to rest";
  }
  static Nodes each(size_t tasks) { return {{"h1", tasks}, {"h2", tasks}, {"h3", tasks}}; }
};

TEST_F(SlicesTest, AnUpdateOfAllTasksAtOnceWaitsForNoNodeAndSpreadsThemEvenly) {
  start({"h1"});
  web_.task.image += "+";
  update(web_);
  expect_small_plans();
  EXPECT_EQ(count("r2 assigned/ready"), kMany);
  EXPECT_LE(next_plan()->tasks.size(), 2U);
  pass(10);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
  EXPECT_EQ(running(), each(kMany / 3));
}

TEST_F(SlicesTest, AParallelismAboveOneSliceIsKept) {
  web_.update.parallelism = 1200;
  start();
  release();
  EXPECT_EQ(count("r2 assigned/ready"), 1200U);
  EXPECT_EQ(fewest_during(25), kMany - 1200);
  EXPECT_EQ(status().state, UpdateState::kCompleted);
}

TEST_F(SlicesTest, ScalingDownRemovesWhatAPlanOfAllSlotsWould) {
  create(web_);
  expect_small_plans();
  pass();
  web_.replicas = 30;
  update(web_);
  const std::vector<TaskId> surplus =
      orchestrator_.preview(service().id, Orchestrator::Scope::kComplete, now_)->plan.remove;
  expect_small_plans();
  EXPECT_EQ(running(), each(10));
  for (const TaskId& id : surplus) ASSERT_EQ(store_.task(id)->desired, TaskState::kRemove);
}

TEST_F(SlicesTest, ACrowdedNodeIsDrained) {
  start({"h1"});
  set_availability("h1", Availability::kDrain);
  expect_small_plans();
  pass(3);
  EXPECT_EQ(running(), (Nodes{{"h2", kMany / 2}, {"h3", kMany / 2}}));
}

TEST_F(SlicesTest, ANewLeaderPlansNothingUntilItKnowsAllTasksAndMissesNoChange) {
  start({"h1", "h2"});
  orchestrator_.become_leader();
  ServiceSpec other = spec(1);
  other.name = "other";
  apply(CreateService{id_of<ServiceId>("other"), other});
  const std::vector<const Task*> by_id = store_.tasks_of(service().id);
  for (const Task* task : {by_id.front(), by_id.back()}) {
    apply(ReportTasks{task->node_id, {{task->id, {TaskState::kFailed, now_}}}});
  }
  EXPECT_TRUE(orchestrator_.take_proposals(now_).empty());
  EXPECT_LE(orchestrator_.next_deadline().value(), now_);
  pass(10);
  EXPECT_EQ(tasks().size(), kMany + 2);
  EXPECT_EQ(running().at("h3"), 2U);
}

TEST_F(SlicesTest, ANewLeaderForgetsTheTasksOfARemovedService) {
  start();
  apply(RemoveService{service().id});
  orchestrator_.become_leader();
  pass(2);
  EXPECT_EQ(store_.task_count(), 0U);
}

TEST_F(SlicesTest, AServiceThatChangesBeforeEachSliceIsStillPlanned) {
  start();
  size_t slices = 0;
  do {
    ASSERT_LT(++slices, 20U);
    ++web_.replicas;
    update(web_);
  } while (orchestrator_.take_proposals(now_).empty());
  EXPECT_GT(slices, 1U);
}

}  // namespace
}  // namespace shoal::manager
