// What a node tells its peers and the leader about tasks that may have ended.
#include "worker/tasks/own_withdrawals.h"

#include "model/task_conditions.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

struct OwnWithdrawalsTest : testing::Test {
  using Said = manager::Withdrawal::Kind;

  OwnWithdrawals::Changes pass(Duration time) {
    now = now + time;
    own.tick(now, [this] { return std::set{id}; });
    return own.take_changes();
  }
  std::optional<Said> said(Duration time = {}) {
    const auto withdrawal = pass(time)[id];
    return withdrawal ? std::optional(withdrawal->kind) : std::nullopt;
  }
  void see(State state, Health health = Health::kHealthy) {
    own.changed(id, {.state = state, .health = health, .pid = 7}, now);
  }

  OwnWithdrawals own;
  const TaskId id = id_of('a');
  Instant now;
};

TEST_F(OwnWithdrawalsTest, ARestartOfTheDaemonWithdrawsNothing) {
  own.start({id}, false, now);
  EXPECT_EQ(said(std::chrono::hours(1)), std::nullopt);
}

TEST_F(OwnWithdrawalsTest, ARebootEndsEarlierTasksUnlessContainerdObjects) {
  own.start({id}, true, now);
  EXPECT_EQ(said(TaskCore::kDoubtAfter), Said::kDoubtful);
  EXPECT_EQ(said(TaskCore::kPresumeAfter), Said::kFailed);
  see(State::kRuns);
  EXPECT_EQ(said(), Said::kRevoked);
}

TEST_F(OwnWithdrawalsTest, TheLeaderRecallsAnEndOnlyIfContainerdHasNotSpoken) {
  own.reported_ended(id, now);
  EXPECT_EQ(said(), Said::kFailed);
  see(State::kRuns);
  EXPECT_EQ(said(), Said::kRevoked);
  own.reported_ended(id, now);
  EXPECT_EQ(said(), std::nullopt);
}

TEST_F(OwnWithdrawalsTest, AnUnhealthyTaskHasNotEndedUntilItExits) {
  see(State::kRuns, Health::kUnhealthy);
  EXPECT_EQ(said(std::chrono::hours(1)), Said::kDoubtful);
  own.changed(id, {.state = State::kEnded, .stopped = true}, now);
  EXPECT_EQ(said(), Said::kFailed);
}

TEST_F(OwnWithdrawalsTest, ATaskThatServesWhileUnhealthyKeepsItsTraffic) {
  own.changed(id, {.state = State::kRuns, .health = Health::kUnhealthy, .serves_unhealthy = true},
              now);
  EXPECT_EQ(said(), std::nullopt);
}

TEST_F(OwnWithdrawalsTest, OnlyATaskThatRanIsLostWithItsNamespace) {
  see(State::kMade);
  own.namespace_gone(id, now);
  EXPECT_EQ(said(TaskCore::kPresumeAfter), std::nullopt);
  see(State::kRuns);
  own.namespace_gone(id, now);
  see(State::kRuns);
  EXPECT_EQ(said(TaskCore::kPresumeAfter), Said::kLost);
  see(State::kEnded);
  EXPECT_EQ(said(), Said::kCompleted);
}

TEST_F(OwnWithdrawalsTest, OnlyTheListedAndTheNewestStay) {
  see(State::kEnded);
  pass(std::chrono::seconds(1));
  for (size_t i = 0; i < OwnWithdrawals::kKeptNewest + 5; ++i) {
    own.changed(TaskId(std::to_string(i)), {.state = State::kEnded}, now);
  }
  pass({});
  const OwnWithdrawals::Changes removed = pass(OwnWithdrawals::kMinAge);
  EXPECT_EQ(removed.size(), 5U);
  EXPECT_FALSE(removed.contains(id));
}

struct UnseenTaskTest : TaskCoreTest {
  void inherit() {
    AssignedTask running = task('a', TaskState::kRunning);
    running.task.status.container = "a";
    assign({running});
  }
  manager::TaskStatus status_after(Duration time) {
    now_ = now_ + time;
    core_.tick(at());
    return told().at(0).status;
  }
};

TEST_F(UnseenTaskTest, ItRunsOnUntilContainerdAnswers) {
  inherit();
  EXPECT_EQ(status_after(TaskCore::kDoubtAfter).reason, manager::TaskReason::kUnseen);
  EXPECT_EQ(status_after(std::chrono::hours(1)).state, TaskState::kRunning);
  look({{id_of('a'), {"a", State::kRuns}}});
  EXPECT_EQ(status_after({}).reason, manager::TaskReason::kNone);
}

TEST_F(UnseenTaskTest, ItHasFailedAfterAReboot) {
  core_.set_rebooted(now_);
  inherit();
  EXPECT_EQ(status_after(TaskCore::kPresumeAfter).state, TaskState::kFailed);
}

TEST_F(TaskCoreTest, OnlyAnExitCodeThatARebootHasLostIsBlamedOnIt) {
  core_.set_rebooted(now_);
  assign({task('a', TaskState::kRunning), task('b', TaskState::kRunning), task('c')});
  look({{id_of('a'), {"a", State::kEnded, Health::kUnchecked, 255}},
        {id_of('b'), {"b", State::kEnded, Health::kUnchecked, 1}},
        {id_of('c'), {"c", State::kMade}}});
  const TaskStep start = take(Kind::kStart);
  change('c', State::kEnded, Health::kUnchecked, 255);
  core_.done(start, {""}, at());
  const auto reports = told();
  ASSERT_EQ(reports.size(), 3U);
  for (const manager::TaskReport& each : reports) {
    EXPECT_EQ(each.status.state, TaskState::kFailed);
    EXPECT_EQ(each.status.reason == manager::TaskReason::kRebooted, each.id == id_of('a'));
  }
}

TEST_F(UnseenTaskTest, AnAbsentContainerdIsAwaitedFromTheDaemonsStart) {
  core_.set_rebooted(now_);
  now_ = now_ + (TaskCore::kBootGrace - TaskCore::kDoubtAfter);
  inherit();
  core_.looked(unavailable("connection refused"), at());
  EXPECT_EQ(status_after(TaskCore::kDoubtAfter).state, TaskState::kRunning);
  core_.looked(unavailable("connection refused"), at());
  EXPECT_EQ(status_after({}).state, TaskState::kFailed);
}

}  // namespace
}  // namespace shoal::worker::task_core_test
