// The expected values follow swarmkit's restart supervisor.
#include "manager/orchestrator/orchestrator_fixture.h"

namespace shoal::manager {
namespace {

using std::chrono::seconds;

class RestartPolicyTest : public OrchestratorTest {
 protected:
  void start(const Restart& restart, ServiceMode mode = ServiceMode::kReplicated) {
    web_.task.restart = restart;
    web_.mode = mode;
    create(web_);
    pass(2);
  }
  std::vector<const Task*> tasks() const { return store_.tasks_of(id_of<ServiceId>("web")); }
  std::string node() const { return running().begin()->first; }

  // Ends the running task, and waits until a successor runs if there is one.
  void end_task(TaskState state = TaskState::kFailed) {
    ReportTasks report{id_of<NodeId>(node()), {}};
    for (const Task* task : tasks()) {
      if (!task->is_over()) report.reports.push_back({task->id, {state, now_}});
    }
    apply(report);
    pass(2);
  }
  // Makes the task fail at this interval, and returns how often it was restarted.
  int restarts_when_failing_every(int interval_seconds, int times) {
    for (int i = 0; i < times; ++i) {
      end_task();
      if (running().empty()) return i;
      pass(interval_seconds - 2);
    }
    return times;
  }
  void drain_and_activate(const std::string& name) {
    set_availability(name, Availability::kDrain);
    pass(3);
    set_availability(name, Availability::kActive);
    pass(3);
  }
  void roll_back() { apply(UpdateService{id_of<ServiceId>("web"), 0, {}, true}); }

  ServiceSpec web_ = spec(1);
};

TEST_F(RestartPolicyTest, ATaskThatIsRejectedAgainAndAgainBacksOff) {
  rejecting_ = id_of<NodeId>("h2");
  web_.task.placement.constraints = {"node.id==" + rejecting_.str()};
  start({RestartCondition::kAny, Duration::zero()});
  pass(120);
  uint32_t attempts = 0;
  for (const Task* task : tasks()) attempts = std::max(attempts, task->attempt);
  EXPECT_GE(attempts, 8U);
  EXPECT_LE(attempts, 15U);
  rejecting_ = NodeId();
  pass(35);
  EXPECT_EQ(running().size(), 1U) << "the delay has a maximum";
}

TEST_F(RestartPolicyTest, NoneIsNotRunAgainAfterADrain) {
  start({RestartCondition::kNone});
  drain_and_activate(node());
  EXPECT_EQ(tasks().size(), 1U);
  EXPECT_TRUE(running().empty());
  web_.task.force = 1;
  update(web_);
  pass(3);
  EXPECT_EQ(running().size(), 1U) << "an update starts the new revision";
}

TEST_F(RestartPolicyTest, NoneIsNotRunAgainAfterItsNodeWasLostOrRemoved) {
  start({RestartCondition::kNone});
  const std::string lost = node();
  set_state(lost, NodeState::kDown);
  pass(10);
  EXPECT_EQ(tasks().size(), 1U);
  web_.replicas = 0;
  update(web_);
  pass(2);
  web_.replicas = 1;
  update(web_);
  pass(2);
  EXPECT_EQ(running().size(), 1U) << "scaling up adds a new replica";
  for (const char* name : {"h2", "h3"}) apply(RemoveNode{id_of<NodeId>(name), true});
  set_state("h1", NodeState::kDown);
  pass(10);
  set_state("h1", NodeState::kReady);
  pass(10);
  EXPECT_TRUE(running().empty());
}

TEST_F(RestartPolicyTest, NoneIsNotRunAgainWhenItsNodeLosesALabel) {
  web_.task.placement.constraints = {"node.labels.out!=yes"};
  start({RestartCondition::kNone});
  UpdateNode label;
  label.id = id_of<NodeId>(node());
  label.spec = store_.node(label.id)->spec;
  label.spec->labels = {{"out", "yes"}};
  apply(label);
  pass(10);
  EXPECT_EQ(tasks().size(), 1U);
  EXPECT_TRUE(running().empty());
}

TEST_F(RestartPolicyTest, AGlobalServiceWithNoneDoesNotReturnToANode) {
  start({RestartCondition::kNone}, ServiceMode::kGlobal);
  drain_and_activate("h2");
  EXPECT_EQ(tasks().size(), 3U);
  EXPECT_FALSE(running().contains("h2"));
}

TEST_F(RestartPolicyTest, AnUpdateCompletesAlthoughASlotStaysEmpty) {
  start({RestartCondition::kNone});
  web_.task.image = "web:2";
  update(web_);
  pass(4);
  set_state(node(), NodeState::kDown);
  pass(10);
  EXPECT_TRUE(running().empty());
  EXPECT_EQ((*store_.find_service("web"))->update.state, UpdateState::kCompleted);
}

TEST_F(RestartPolicyTest, ARollbackRestartsTheTaskThatTheUpdateStopped) {
  start({RestartCondition::kNone});
  web_.task.image = "web:2";
  update(web_);
  propose();
  roll_back();
  pass(5);
  EXPECT_EQ(running().size(), 1U);
}

TEST_F(RestartPolicyTest, NoneHoldsForATaskThatSurvivedARolledBackUpdate) {
  web_.update.order = UpdateOrder::kStartFirst;
  start({RestartCondition::kNone});
  web_.task.image = "web:2";
  update(web_);
  propose();
  roll_back();
  propose();
  pass(10);
  ASSERT_EQ(running().size(), 1U);
  end_task();
  pass(10);
  EXPECT_TRUE(running().empty());
}

TEST_F(RestartPolicyTest, AnEvictionUsesAnAttempt) {
  start({RestartCondition::kOnFailure, seconds(1), 1});
  drain_and_activate(node());
  ASSERT_EQ(running().size(), 1U);
  drain_and_activate(node());
  EXPECT_TRUE(running().empty());
}

TEST_F(RestartPolicyTest, AGlobalServiceReturnsToANodeWithoutUsingAttempts) {
  start({RestartCondition::kAny, seconds(1), 1}, ServiceMode::kGlobal);
  for (int i = 0; i < 3; ++i) drain_and_activate("h2");
  EXPECT_EQ(running().size(), 3U);
}

TEST_F(RestartPolicyTest, OnFailureRestartsEverythingButASuccess) {
  start({RestartCondition::kOnFailure, seconds(1)});
  end_task(TaskState::kShutdown);
  ASSERT_EQ(running().size(), 1U);
  end_task(TaskState::kComplete);
  EXPECT_TRUE(running().empty());
}

TEST_F(RestartPolicyTest, TheWindowSlides) {
  start({RestartCondition::kAny, seconds(1), 2, seconds(30)});
  EXPECT_EQ(restarts_when_failing_every(20, 10), 10) << "only one restart is ever in the window";
  pass(30);
  EXPECT_EQ(restarts_when_failing_every(10, 10), 2);
  pass(100);
  EXPECT_TRUE(running().empty()) << "the window ends at the last failure, not at the present";
}

TEST_F(RestartPolicyTest, TheWindowCountsMoreRestartsThanTheHistoryKeeps) {
  start({RestartCondition::kAny, seconds(1), 12, seconds(60)});
  EXPECT_EQ(restarts_when_failing_every(6, 30), 30);
  EXPECT_LE(tasks().size(), 12U) << "restarts before the window are forgotten";
  pass(60);
  EXPECT_EQ(restarts_when_failing_every(4, 30), 12);
  Orchestrator next(store_, rng_, summarize);
  next.become_leader();
  EXPECT_TRUE(next.take_proposals(now_ + seconds(600)).empty()) << "a new leader agrees";
}

}  // namespace
}  // namespace shoal::manager
