// Tests HangPolicy through the TaskCore that owns it.
#include "worker/tasks/hang_policy.h"

#include "model/task_conditions.h"
#include "worker/tasks/start_permit.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

class HangPolicyTest : public TaskCoreTest {
 protected:
  void hang(bool runtime = true) { core_.set_hang({true, "it hangs", runtime}, at()); }
  std::vector<TaskId> stuck_after(Duration time) {
    now_ = now_ + time;
    core_.tick(at());
    return core_.take_stuck(at());
  }
  // Returns the unanswered step that creates the task's container.
  TaskStep begin_making(const AssignedTask& assigned) {
    assign({assigned});
    look();
    core_.done(take(Kind::kFetch), {""}, at());
    return take(Kind::kMake);
  }
  void expect_given_up(char letter) {
    const auto reports = told();
    const auto report = std::ranges::find(reports, id_of(letter), &manager::TaskReport::id);
    ASSERT_NE(report, reports.end());
    EXPECT_TRUE(manager::is_given_up(report->status)) << report->status.message;
    EXPECT_EQ(report->status.message, "the node gave up the task: it hangs");
  }
  void give_up(char letter) {
    ASSERT_THAT(stuck_after(HangPolicy::kMinWait), ElementsAre(id_of(letter)));
    core_.give_up(id_of(letter), at());
    expect_given_up(letter);
  }
  bool is_idle() { return core_.take_steps().empty(); }
};

TEST_F(HangPolicyTest, ATaskIsGivenUpDuringItsOperationAndNeverStarts) {
  const TaskStep make = begin_making(task('a'));
  hang();
  give_up('a');
  core_.set_hang({}, at());
  core_.done(make, {"a"}, at());
  EXPECT_TRUE(is_idle());
  assign({});
  take(Kind::kKeepVolumes);
}

TEST_F(HangPolicyTest, ARunningTaskStaysEvenBeforeItIsHealthy) {
  run('a', Health::kStarting);
  hang();
  EXPECT_TRUE(stuck_after(HangPolicy::kMaxWait).empty());
  EXPECT_TRUE(is_idle());
}

TEST_F(HangPolicyTest, ATaskWhoseStartHasEndedStaysBeforeItsContainerIsSeenToRun) {
  core_.done(begin_making(task('a')), {"a"}, at());
  const TaskStep start = take(Kind::kStart);
  hang();
  core_.done(start, {""}, at());
  EXPECT_TRUE(stuck_after(HangPolicy::kMinWait).empty());
}

TEST_F(HangPolicyTest, NothingIsGivenUpUnlessTheLeaderHasStoredTheHang) {
  const TaskStep make = begin_making(task('a'));
  core_.set_hang({false, "it hangs", true}, at());
  EXPECT_TRUE(stuck_after(HangPolicy::kMaxWait).empty());
  core_.done(make, deadline_exceeded("timed out"), at());
  EXPECT_EQ(told().at(0).status.message, "timed out");
}

TEST_F(HangPolicyTest, ATimeoutDuringAHangIsNotTheFaultOfTheTask) {
  const TaskStep make = begin_making(task('a'));
  hang();
  core_.done(make, deadline_exceeded("timed out"), at());
  expect_given_up('a');
}

TEST_F(HangPolicyTest, AnInvalidTaskIsRejectedDuringAHangToo) {
  const TaskStep make = begin_making(task('a'));
  hang(false);
  core_.done(make, invalid_argument("no such user"), at());
  EXPECT_EQ(told().at(0).status.message, "no such user");
}

TEST_F(HangPolicyTest, ATaskThatIsNoLongerWantedIsShutDown) {
  AssignedTask assigned = task('a');
  begin_making(assigned);
  assigned.task.desired = TaskState::kShutdown;
  assign({assigned}, false);
  hang();
  ASSERT_THAT(stuck_after(HangPolicy::kMinWait), ElementsAre(id_of('a')));
  core_.give_up(id_of('a'), at());
  EXPECT_EQ(state(), TaskState::kShutdown);
}

TEST_F(HangPolicyTest, AReadyTaskIsGivenUpOnlyWhenItsTurnComes) {
  AssignedTask assigned = task('a');
  assigned.wait = true;
  core_.done(begin_making(assigned), {"a"}, at());
  hang();
  EXPECT_TRUE(stuck_after(HangPolicy::kMinWait).empty());
  assign({task('a')}, false);
  EXPECT_TRUE(is_idle());
  give_up('a');
}

TEST_F(HangPolicyTest, ALateTaskWaitsLongerAndStartsWhenTheHangEnds) {
  assign({});
  look();
  hang();
  now_ = now_ + std::chrono::minutes(1);
  assign({task('a')}, false);
  EXPECT_TRUE(stuck_after(std::chrono::seconds(59)).empty());
  EXPECT_TRUE(is_idle());
  core_.set_hang({}, at());
  take(Kind::kFetch);
  EXPECT_TRUE(stuck_after(HangPolicy::kMaxWait).empty());
}

TEST_F(HangPolicyTest, TasksTryAStalledDiskUntilAnOperationIsStuckOnIt) {
  assign({});
  look();
  hang(false);
  assign({task('a')}, false);
  core_.done(take(Kind::kFetch), {""}, at());
  take(Kind::kMake);
  give_up('a');
  assign({task('b')}, false);
  EXPECT_TRUE(is_idle());
}

TEST_F(HangPolicyTest, ATaskThatAnEarlierDaemonMayHaveStartedStays) {
  assign({task('a')});
  take(Kind::kLook);
  assign({task('b')}, false);
  hang();
  core_.looked(unavailable("no answer"), at());
  give_up('b');
  core_.looked(TaskCore::Found{{id_of('a'), {.id = "a"}}}, at());
  EXPECT_TRUE(stuck_after(HangPolicy::kMaxWait).empty());
  core_.take_steps();
  core_.set_hang({}, at());
  EXPECT_EQ(take(Kind::kStart).task, id_of('a'));
}

TEST_F(HangPolicyTest, ANewDaemonWaitsForTheReportsOfTheEarlierOne) {
  core_.set_hang({.stored = true}, at());
  assign({task('a'), task('b')});
  look();
  EXPECT_TRUE(is_idle());
  assign({task('a', TaskState::kRejected)}, false);
  EXPECT_TRUE(stuck_after(HangPolicy::kMaxReportDelay).empty());
  core_.done(take(Kind::kFetch), {""}, at());
  EXPECT_EQ(take(Kind::kMake).task, id_of('b'));
}

TEST(StartPermitTest, OnlyTheFirstOfUseAndRevokeSucceeds) {
  StartPermit used;
  EXPECT_TRUE(used.use());
  EXPECT_FALSE(used.revoke());
  StartPermit revoked;
  EXPECT_TRUE(revoked.revoke());
  EXPECT_FALSE(revoked.use());
}

}  // namespace
}  // namespace shoal::worker::task_core_test
