#include "manager/orchestrator/plan_tasks.h"

#include <gtest/gtest.h>

#include <deque>
#include <set>

namespace shoal::manager {
namespace {

using std::chrono::seconds;

// A cluster that does as it is told: a second for each step of a task, and what tests make fail.
class PlanTasksTest : public testing::Test {
 protected:
  PlanTasksTest() {
    service_.id = ServiceId(std::string(kIdLength, 's'));
    service_.spec.name = "web";
    service_.spec.replicas = 3;
    for (const char c : {'a', 'b', 'c'}) nodes_.insert(NodeId(std::string(kIdLength, c)));
  }

  ServicePlan plan() const {
    std::vector<const Task*> tasks;
    for (const Task& task : tasks_) tasks.push_back(&task);
    const auto works = [this](const NodeId& node, uint64_t) { return nodes_.contains(node); };
    const auto phase = [this](const NodeId& node) {
      return lost_.contains(node) ? NodePhase::kLost : NodePhase::kWorking;
    };
    Surroundings around{works, phase, {nodes_.begin(), nodes_.end()}};
    around.task_history = task_history_;
    return plan_tasks(service_, tasks, around, now_);
  }

  Task& task(const TaskId& id) {
    return *std::find_if(tasks_.begin(), tasks_.end(), [&](const Task& t) { return t.id == id; });
  }

  void carry_out(const ServicePlan& plan) {
    if (!plan.roll_back.empty()) {
      return change(ServiceSpec(*service_.previous), UpdateState::kRollingBack);
    }
    for (const TaskId& id : plan.start) task(id).desired = TaskState::kRunning;
    for (const TaskId& id : plan.stop) task(id).desired = TaskState::kShutdown;
    for (const TaskId& id : plan.remove) task(id).desired = TaskState::kRemove;
    for (const TaskId& id : plan.forget) {
      std::erase_if(tasks_, [&](const Task& task) { return task.id == id; });
    }
    for (const NewTask& fresh : plan.create) {
      Task task;
      const std::string number = std::to_string(++made_);
      task.id = TaskId(std::string(kIdLength - number.size(), '0') + number);
      task.service_id = service_.id;
      task.revision = service_.revision;
      task.slot = fresh.slot;
      task.node_id =
          fresh.node.empty() ? *std::next(nodes_.begin(), made_ % nodes_.size()) : fresh.node;
      task.attempt = fresh.attempt;
      if (fresh.ready) task.desired = TaskState::kReady;
      task.created_at = now_;
      task.version = made_;
      tasks_.push_back(task);
    }
    if (plan.update) service_.update = *plan.update;
  }

  void move_on(Task& task) {
    if (task.is_over() || lost_.contains(task.node_id)) return;
    TaskStatus& status = task.status;
    if (task.desired == TaskState::kReady) {
      status.state = TaskState::kReady;
    } else if (task.desired != TaskState::kRunning) {
      status = {TaskState::kShutdown, now_, status.running_at, "", 0, ""};
    } else if (status.state != TaskState::kRunning) {
      const bool broken = broken_.contains(task.revision) || task.slot == broken_slot_;
      status = {broken ? TaskState::kFailed : TaskState::kRunning,
                now_,
                broken ? WallTime() : now_,
                "",
                broken ? 1 : 0,
                ""};
    } else if (service_.is_job()) {
      status = {TaskState::kComplete, now_, status.running_at, "", 0, ""};
    }
  }

  // A second passes at a time. Returns the fewest that ran in between.
  size_t run(int seconds_long) {
    size_t fewest = SIZE_MAX;
    for (int i = 0; i < seconds_long; ++i) {
      carry_out(plan());
      now_ = now_ + seconds(1);
      for (Task& task : tasks_) move_on(task);
      fewest = std::min(fewest, running());
    }
    return fewest;
  }

  size_t running() const {
    return static_cast<size_t>(std::count_if(tasks_.begin(), tasks_.end(), [&](const Task& task) {
      return task.status.state == TaskState::kRunning && !lost_.contains(task.node_id);
    }));
  }
  size_t running(uint64_t revision) const {
    return static_cast<size_t>(std::count_if(tasks_.begin(), tasks_.end(), [&](const Task& task) {
      return task.status.state == TaskState::kRunning && task.revision == revision;
    }));
  }

  void change(ServiceSpec spec, UpdateState state = UpdateState::kUpdating) {
    service_.former[service_.revision] = service_.spec.task;
    service_.previous = service_.spec;
    service_.spec = std::move(spec);
    const auto same =
        std::find_if(service_.former.begin(), service_.former.end(),
                     [this](const auto& former) { return former.second == service_.spec.task; });
    service_.revision = same != service_.former.end() ? same->first : service_.former.size() + 1;
    service_.update = {state, now_, {}, ""};
  }
  void change_image() {
    ServiceSpec spec = service_.spec;
    spec.task.image += "+";
    change(spec);
  }

  Service service_;
  std::deque<Task> tasks_;
  std::set<NodeId> nodes_;
  std::set<NodeId> lost_;
  std::set<uint64_t> broken_;  // revisions whose tasks end at once
  size_t task_history_ = kTaskHistory;
  std::optional<uint32_t> broken_slot_;  // and of this slot
  WallTime now_{1'000'000'000'000'000'000};
  uint64_t made_ = 0;
};

TEST_F(PlanTasksTest, HasAsManyAsWanted) {
  run(2);
  EXPECT_EQ(running(), 3U);
  EXPECT_TRUE(plan().create.empty());
  service_.spec.replicas = 5;
  run(2);
  EXPECT_EQ(running(), 5U);
  service_.spec.replicas = 1;
  run(3);
  EXPECT_EQ(running(), 1U);
  EXPECT_EQ(tasks_.size(), 1U) << "a replica less is not kept as history";
  service_.spec.replicas = 0;
  run(3);
  EXPECT_TRUE(tasks_.empty());
}

TEST_F(PlanTasksTest, AReplicaLessIsOneThatDoesNotRunOrOfTheFullestNode) {
  service_.spec.replicas = 8;
  run(2);
  const auto on = [](char c) { return NodeId(std::string(kIdLength, c)); };
  for (size_t i = 0; i < 8; ++i) tasks_[i].node_id = on(i < 5 ? 'a' : i < 7 ? 'b' : 'c');
  tasks_[7].status.state = TaskState::kStarting;
  service_.spec.replicas = 7;
  EXPECT_EQ(plan().remove, std::vector<TaskId>{tasks_[7].id});
  tasks_[7].status.state = TaskState::kRunning;
  service_.spec.replicas = 4;
  std::multiset<NodeId> left;
  for (const Task& task : tasks_) left.insert(task.node_id);
  for (const TaskId& id : plan().remove) left.erase(left.find(task(id).node_id));
  // The last to go is one of two nodes with two each: of the higher number.
  EXPECT_EQ(left, (std::multiset<NodeId>{on('a'), on('a'), on('b'), on('c')}));
}

TEST_F(PlanTasksTest, WhatEndsStartsAgainAfterTheDelay) {
  run(2);
  tasks_[0].status = {TaskState::kFailed, now_, now_ + seconds(-1), "", 1, ""};
  EXPECT_EQ(plan().look_again, now_ + seconds(5));
  EXPECT_EQ(run(5), 2U);
  EXPECT_EQ(run(2), 3U);
  EXPECT_EQ(tasks_.back().attempt, 1U);
  EXPECT_EQ(tasks_.back().slot, tasks_[0].slot);
}

TEST_F(PlanTasksTest, TheRestartPolicyHasItsSay) {
  service_.spec.replicas = 1;
  service_.spec.task.restart = {RestartCondition::kOnFailure, seconds(1), 2, {}};
  broken_ = {1};
  run(30);
  EXPECT_EQ(tasks_.size(), 3U) << "one, and two attempts";
  EXPECT_FALSE(plan().look_again);
  broken_.clear();
  tasks_.clear();
  run(2);
  tasks_[0].status = {TaskState::kComplete, now_, now_, "", 0, ""};
  run(10);
  EXPECT_EQ(tasks_.size(), 1U) << "it did what it had to";
}

TEST_F(PlanTasksTest, ShowsTheLastOnesOfASlot) {
  service_.spec.replicas = 1;
  service_.spec.task.restart.delay = seconds(1);
  broken_ = {1};
  run(100);
  EXPECT_LE(tasks_.size(), kTaskHistory + 2);
  EXPECT_GE(tasks_.size(), kTaskHistory);
}

TEST_F(PlanTasksTest, AHistoryOfZeroStillKeepsTheTaskThatEndsTheRestarts) {
  task_history_ = 0;
  service_.spec.replicas = 1;
  service_.spec.task.restart.delay = seconds(1);
  service_.spec.task.restart.most_attempts = 3;
  broken_ = {1};
  run(100);
  ASSERT_EQ(tasks_.size(), 1U);
  EXPECT_EQ(tasks_[0].attempt, 3U);
}

TEST_F(PlanTasksTest, TasksOfLostAndDrainedNodesAreReplacedAtOnce) {
  run(2);
  const NodeId gone = tasks_[0].node_id;
  nodes_.erase(gone);
  lost_.insert(gone);
  run(2);
  EXPECT_EQ(running(), 3U);
  lost_.clear();  // back, and told to stop
  run(2);
  EXPECT_EQ(running(), 3U);
}

TEST_F(PlanTasksTest, AnUpdateTakesOneAtATime) {
  run(10);
  change_image();
  EXPECT_EQ(run(25), 2U);
  EXPECT_EQ(running(2), 3U);
  EXPECT_EQ(service_.update.state, UpdateState::kCompleted);
}

TEST_F(PlanTasksTest, StartFirstIsNeverOneLess) {
  service_.spec.update.order = UpdateOrder::kStartFirst;
  service_.spec.update.parallelism = 2;
  run(10);
  change_image();
  EXPECT_EQ(run(20), 3U);
  EXPECT_EQ(running(), 3U);
  EXPECT_EQ(running(2), 3U);
}

TEST_F(PlanTasksTest, TheDelayIsBetweenOneAndTheNext) {
  service_.spec.update.delay = seconds(10);
  run(10);
  change_image();
  run(9);
  EXPECT_EQ(running(2), 1U);
  run(12);
  EXPECT_EQ(running(2), 2U);
}

TEST_F(PlanTasksTest, AFailedUpdatePauses) {
  run(10);
  change_image();
  broken_ = {2};
  EXPECT_EQ(run(40), 2U) << "the others run on";
  EXPECT_EQ(service_.update.state, UpdateState::kPaused);
  EXPECT_TRUE(service_.update.message.starts_with(
      "update paused due to failure or early termination of task 0"));
  EXPECT_EQ(service_.update.completed_at, WallTime());
  change_image();
  run(30);
  EXPECT_EQ(running(3), 3U) << "a further one goes on";
}

TEST_F(PlanTasksTest, AFailedUpdateIsRolledBack) {
  service_.spec.update.on_failure = FailureAction::kRollback;
  run(10);
  change_image();
  broken_ = {2};
  EXPECT_EQ(run(40), 2U);
  EXPECT_EQ(service_.update.state, UpdateState::kRolledBack);
  EXPECT_EQ(service_.spec.task.image, "");
  EXPECT_EQ(running(1), 3U) << "and those that were not replaced run on";
}

TEST_F(PlanTasksTest, SomeFailuresCanBeBorne) {
  service_.spec.update.on_failure = FailureAction::kContinue;
  run(10);
  change_image();
  broken_ = {2};
  run(40);
  EXPECT_EQ(running(1), 0U);
  EXPECT_EQ(service_.update.state, UpdateState::kCompleted);
}

TEST_F(PlanTasksTest, ASlotThatKeepsFailingIsOneFailure) {
  service_.spec.update.most_failures = 0.4;
  service_.spec.update.delay = seconds(20);
  run(10);
  change_image();
  broken_slot_ = 1;
  run(80);
  EXPECT_EQ(service_.update.state, UpdateState::kCompleted);
  EXPECT_EQ(running(2), 2U);
}

TEST_F(PlanTasksTest, StartFirstTriesAgainAsTheRestartPolicySays) {
  service_.spec.update.order = UpdateOrder::kStartFirst;
  service_.spec.update.on_failure = FailureAction::kContinue;
  service_.spec.task.restart = {.delay = seconds(9), .most_attempts = 11};
  run(10);
  change_image();
  broken_ = {2};
  EXPECT_EQ(run(100), 3U) << "the old ones run on";
  EXPECT_EQ(made_, 3U + 3 * 10);
  EXPECT_EQ(tasks_.size(), 3 * (1 + kTaskHistory));
  run(100);
  EXPECT_EQ(made_, 3U + 3 * 12);
  EXPECT_EQ(service_.update.state, UpdateState::kPaused);
}

TEST_F(PlanTasksTest, APausedStartFirstLeavesNoReplicaTooMany) {
  service_.spec.update.order = UpdateOrder::kStartFirst;
  service_.spec.update.parallelism = 2;
  run(10);
  change_image();
  broken_slot_ = 1;
  run(10);
  EXPECT_EQ(service_.update.state, UpdateState::kPaused);
  EXPECT_EQ(running(), 3U);
}

TEST_F(PlanTasksTest, AGlobalJobRunsOnceOnEachNode) {
  service_.spec.mode = ServiceMode::kGlobalJob;
  run(20);
  EXPECT_EQ(made_, 3U);
  nodes_.insert(NodeId(std::string(kIdLength, 'd')));
  run(20);
  EXPECT_EQ(made_, 4U);
  EXPECT_EQ(running(), 0U);
}

TEST_F(PlanTasksTest, AGlobalServiceHasOneOnEachNode) {
  service_.spec.mode = ServiceMode::kGlobal;
  run(2);
  EXPECT_EQ(running(), 3U);
  nodes_.insert(NodeId(std::string(kIdLength, 'd')));
  run(2);
  EXPECT_EQ(running(), 4U);
  nodes_.erase(nodes_.begin());
  run(2);
  EXPECT_EQ(running(), 3U);
  change_image();
  run(30);
  EXPECT_EQ(running(2), 3U);
}

TEST_F(PlanTasksTest, AJobEndsWhenSoManyAreComplete) {
  task_history_ = 1;
  service_.spec.mode = ServiceMode::kReplicatedJob;
  service_.spec.replicas = 7;
  service_.spec.most_concurrent = 2;
  size_t most = 0;
  for (int i = 0; i < 40; ++i) {
    run(1);
    most = std::max(most, running());
  }
  EXPECT_EQ(most, 2U);
  EXPECT_EQ(tasks_.size(), 7U);
  EXPECT_TRUE(std::all_of(tasks_.begin(), tasks_.end(), [](const Task& task) {
    return task.status.state == TaskState::kComplete;
  }));
  change_image();
  run(40);
  EXPECT_EQ(tasks_.size(), 7U) << "once more, from the start";
  EXPECT_EQ(tasks_.front().revision, 2U);
}

TEST_F(PlanTasksTest, AJobThatCompletedOnALostNodeNeedsNoSuccessor) {
  service_.spec.mode = ServiceMode::kReplicatedJob;
  service_.spec.replicas = 1;
  run(1);
  const NodeId node = tasks_.front().node_id;
  lost_.insert(node);
  nodes_.erase(node);
  for (int i = 0; i < 3; ++i) carry_out(plan());
  ASSERT_EQ(tasks_.size(), 2U);
  lost_.clear();
  nodes_.insert(node);
  tasks_.front().status.state = TaskState::kComplete;
  EXPECT_EQ(run(1), 0U);
  run(20);
  EXPECT_EQ(std::ranges::count(tasks_, TaskState::kComplete,
                               [](const Task& task) { return task.status.state; }),
            1);
}

}  // namespace
}  // namespace shoal::manager
