#include "manager/dispatcher/withdrawn_tasks.h"

#include "manager/orchestrator/handover_fixture.h"
#include "model/node_conditions.h"
#include "model/project_services.h"

namespace shoal::manager {
namespace {

class WithdrawnTasksTest : public HandoverTest {
 protected:
  using Said = Withdrawal::Kind;

  void cut_off(const std::string& node = "h3") {
    const auto status = node_status(NodeState::kDown, only_condition(NodeCondition::kNoSession));
    apply(UpdateNode{.id = id_of<NodeId>(node), .status = status});
    propose();
  }
  // Returns the state of the oldest task after the leader has heard this about it.
  TaskState hear(Said kind, const std::string& node = "h3") {
    const TaskId id = tasks().front()->id;
    const Withdrawals all{{{id_of<NodeId>(node), id}, {kind, 0, true}}};
    for (const ReportTasks& each : report_withdrawn_tasks(store_, all, summarize, now_))
      apply(each);
    EXPECT_TRUE(report_withdrawn_tasks(store_, all, summarize, now_).empty());
    return store_.task(id)->status.state;
  }
};

TEST_F(WithdrawnTasksTest, OnlyAnEndOnItsOwnNodeWithoutASessionCounts) {
  start({"h3"});
  EXPECT_EQ(hear(Said::kFailed), TaskState::kRunning);
  cut_off("h2");
  cut_off();
  EXPECT_EQ(hear(Said::kFailed, "h2"), TaskState::kRunning);
  EXPECT_EQ(hear(Said::kDoubtful), TaskState::kRunning);
  EXPECT_EQ(hear(Said::kCompleted), TaskState::kComplete);
  pass(10);
  EXPECT_EQ(running(), (Nodes{{"h1", 1}}));
}

TEST_F(WithdrawnTasksTest, AnEndCountsOnANodeThatTheLeaderExcuses) {
  start({"h3"});
  const TaskId id = tasks().front()->id;
  const Withdrawals all{{{id_of<NodeId>("h3"), id}, {Said::kFailed, 1, true}}};
  const auto excused = [](const NodeId&) { return true; };
  for (const ReportTasks& each : report_withdrawn_tasks(store_, all, summarize, now_, {excused})) {
    apply(each);
  }
  EXPECT_EQ(store_.task(id)->status.state, TaskState::kFailed);
}

TEST_F(WithdrawnTasksTest, OnlyAnEndCountsAfterAFailedProbeAndNotWithLastingStorage) {
  start({"h3"});
  const auto ends = [this](Said kind) {
    const Withdrawals all{{{id_of<NodeId>("h3"), tasks().front()->id}, {kind, 255, false}}};
    const SessionEvidence dead{.fails_probe = [](const NodeId&) { return true; }};
    return !report_withdrawn_tasks(store_, all, summarize, now_, dead).empty();
  };
  EXPECT_TRUE(ends(Said::kFailed));
  EXPECT_FALSE(ends(Said::kDoubtful));
  web_.labels["shoal.stable"] = "true";
  release();
  EXPECT_FALSE(ends(Said::kFailed));
}

TEST_F(WithdrawnTasksTest, ALostTaskEndsIfItsExitCodeDoesNotMatter) {
  start({"h3"});
  EXPECT_EQ(hear(Said::kLost), TaskState::kFailed);
}

TEST_F(WithdrawnTasksTest, AnEndThatMayBeAShutdownIsNotTakenForAFinalFailure) {
  web_.labels[kResumeLabel] = "true";
  web_.task.restart.condition = RestartCondition::kNone;
  start({"h3"});
  cut_off();
  EXPECT_EQ(hear(Said::kFailed), TaskState::kRunning);
  EXPECT_EQ(hear(Said::kCompleted), TaskState::kComplete);
}

TEST_F(WithdrawnTasksTest, ALostJobMayHaveCompleted) {
  web_.mode = ServiceMode::kReplicatedJob;
  start({"h3"});
  EXPECT_EQ(hear(Said::kLost), TaskState::kRunning);
}

TEST_F(WithdrawnTasksTest, ATaskWithStorageNeitherEndsNorIsKeptUntilItIsSeen) {
  web_.labels["shoal.stable"] = "true";
  start({"h3"});
  const Task before = *tasks().front();
  set_state("h3", NodeState::kDown);
  pass(20);
  cut_off();
  pass(2);
  EXPECT_EQ(hear(Said::kFailed), TaskState::kRunning);
  pass(10);
  set_state("h3", NodeState::kReady);
  pass(10);
  EXPECT_TRUE(serving().empty());
  apply(ReportTasks{before.node_id, {{before.id, before.status}}});
  pass(2);
  EXPECT_EQ(serving(), std::set{before.id});
}

}  // namespace
}  // namespace shoal::manager
