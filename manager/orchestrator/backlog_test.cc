// Commands and plans stay small, however many tasks there are.
#include "manager/orchestrator/backlog.h"

#include "manager/orchestrator/handover_fixture.h"

namespace shoal::manager {
namespace {

class BacklogTest : public HandoverTest {
 protected:
  static constexpr uint32_t kMany = 7000;

  BacklogTest() {
    web_.task.networks.clear();
    web_.task.placement.most_per_node = 1;
  }
  // Like propose(), but it also checks the length of each list.
  void settle() {
    for (int turns = 0; turns < 100; ++turns) {
      auto proposals = next_proposals();
      if (proposals.empty()) return;
      for (auto& [id, operation] : proposals) {
        const auto& change = std::get<ChangeTasks>(operation);
        EXPECT_LE(std::max({change.create.size(), change.stop.size(), change.remove.size(),
                            change.forget.size(), change.start.size(), change.adopt.size(),
                            change.evict.size()}),
                  kMaxTasksAtOnce);
        apply(std::move(operation));
        orchestrator_.answered(id, true, now_);
      }
    }
    ADD_FAILURE() << "the orchestrator does not come to rest";
  }
  void scale(uint32_t replicas) {
    web_.replicas = replicas;
    update(web_);
    settle();
    pass(2);
  }
  std::set<uint32_t> slots() const {
    std::set<uint32_t> out;
    for (const Task* task : tasks()) out.insert(task->slot);
    return out;
  }
};

TEST_F(BacklogTest, EachSlotGetsOneTaskAndScalingBackKeepsThoseThatRun) {
  web_.replicas = 3;
  start();
  const std::set<TaskId> before = serving();
  scale(kMany);
  EXPECT_EQ(tasks().size(), kMany);
  EXPECT_EQ(slots().size(), kMany);
  EXPECT_EQ(*slots().rbegin(), kMany);
  scale(3);
  EXPECT_EQ(tasks().size(), 3U);
  EXPECT_EQ(serving(), before);
}

TEST_F(BacklogTest, APlanSeesOneWindowOfThePendingTasks) {
  start();
  scale(kMany);
  SlotIndex index;
  for (const Task* task : tasks()) index.note(*task, false);
  while (!index.stale().empty()) {
    const SlotKey key = *index.stale().begin();
    index.file(key, {backlog_kind(store_, service(), index.tasks_of(store_, key)), {}});
  }
  const SlotView view = index.wide_view(store_);
  EXPECT_EQ(view.tasks.size(), kBacklogWindow + 3);
  EXPECT_EQ(view.parked.replicas, kMany - kBacklogWindow - 3);
}

TEST_F(BacklogTest, EachPendingTaskOfAJobGetsItsTurn) {
  web_.mode = ServiceMode::kReplicatedJob;
  web_.replicas = kMany;
  create(web_);
  settle();
  set_availability("h1", Availability::kPause);
  settle();
  const auto names_the_pause = [](const Task* task) {
    return task->status.message.find("pause") != std::string::npos;
  };
  EXPECT_EQ(std::ranges::count_if(tasks(), names_the_pause), kMany - 3);
}

TEST_F(BacklogTest, StableSlotsGoFromTheHighestNumber) {
  web_.labels["shoal.stable"] = "true";
  start();
  scale(kMany);
  scale(5000);
  EXPECT_EQ(slots().size(), 5000U);
  EXPECT_EQ(*slots().rbegin(), 5000U);
}

TEST_F(BacklogTest, AnUpdateReplacesAllPendingTasks) {
  start();
  scale(kMany);
  web_.task.image += "+";
  scale(kMany);
  EXPECT_EQ(count("r1 pending/running"), 0U);
  EXPECT_EQ(slots().size(), kMany);
}

TEST_F(BacklogTest, AJobKeepsItsConcurrency) {
  web_.mode = ServiceMode::kReplicatedJob;
  web_.replicas = 100'000;
  web_.most_concurrent = kMany;
  create(web_);
  settle();
  EXPECT_EQ(tasks().size(), kMany);
}

TEST_F(BacklogTest, ManyRunningTasksAreStoppedAndForgottenInSeveralCommands) {
  web_.task.placement.most_per_node = 0;
  start();
  scale(kMany);
  ASSERT_EQ(serving().size(), kMany);
  scale(1);
  EXPECT_EQ(tasks().size(), 1U);
}

TEST_F(BacklogTest, ServicesArePlannedInSlices) {
  constexpr size_t kServices = kWorkPerSlice / kWorkPerPlan;
  for (size_t i = 0; i < kServices; ++i) {
    web_.name = "s" + std::to_string(i) + "x";
    apply(CreateService{id_of<ServiceId>(web_.name), web_});
  }
  const size_t first = orchestrator_.take_proposals(now_).size();
  EXPECT_LT(first, kServices);
  EXPECT_LE(orchestrator_.next_deadline().value(), now_);
  EXPECT_EQ(orchestrator_.take_proposals(now_).size(), kServices - first);
}

}  // namespace
}  // namespace shoal::manager
