// What the task core does with a task that fails its health check.
#include <gmock/gmock.h>

#include "model/task_conditions.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

TEST_F(TaskCoreTest, TheUnhealthyIsToldFirstAndStopped) {
  run('a', Health::kHealthy);
  change('a', State::kRuns, Health::kUnhealthy);
  const auto reports = core_.take_reports(at());
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_TRUE(manager::is_stopping(reports[0].status)) << "it is not over while it can write";
  EXPECT_THAT(reports[0].status.message, HasSubstr("health check"));
  const WallTime failed_at = at().wall;
  const TaskStep stop = take(Kind::kStop);
  now_ = now_ + std::chrono::seconds(9);
  change('a', State::kEnded, Health::kUnchecked, 0);
  core_.done(stop, {""}, at());
  const auto ended = core_.take_reports(at());
  ASSERT_EQ(ended.size(), 1U);
  EXPECT_EQ(ended[0].status.state, TaskState::kFailed);
  EXPECT_EQ(ended[0].status.message, reports[0].status.message);
  EXPECT_EQ(ended[0].status.at, failed_at);
}

TEST_F(TaskCoreTest, ATaskThatMayRecoverIsStoppedOnlyAfterItWasHealthy) {
  AssignedTask server = task('a', TaskState::kStarting);
  server.may_recover = true;
  assign({server});
  look({{id_of('a'), {"a", State::kRuns, Health::kUnhealthy}}});
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  const auto reports = told();
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_EQ(reports[0].status.reason, manager::TaskReason::kRecovering);
  change('a', State::kRuns, Health::kHealthy);
  EXPECT_EQ(state(), TaskState::kRunning);
  change('a', State::kRuns, Health::kUnhealthy);
  take(Kind::kStop);
}

TEST_F(TaskCoreTest, ATaskThatMayBeUnhealthyRunsOnAndSaysSo) {
  AssignedTask busy = task('a', TaskState::kStarting);
  busy.may_be_unhealthy = true;
  assign({busy});
  look({{id_of('a'), {"a", State::kRuns, Health::kUnhealthy}}});
  const auto says = [this](TaskState expected, manager::TaskReason reason) {
    const auto reports = told();
    return core_.take_steps().empty() && reports.size() == 1 &&
           reports[0].status.state == expected && reports[0].status.reason == reason;
  };
  EXPECT_TRUE(says(TaskState::kStarting, manager::TaskReason::kUnhealthy));
  change('a', State::kRuns, Health::kHealthy);
  EXPECT_TRUE(says(TaskState::kRunning, manager::TaskReason::kNone));
  change('a', State::kRuns, Health::kUnhealthy);
  EXPECT_TRUE(says(TaskState::kRunning, manager::TaskReason::kUnhealthy));
  change('a', State::kEnded, Health::kUnchecked, 1);
  EXPECT_TRUE(says(TaskState::kFailed, manager::TaskReason::kNone));
}

TEST_F(TaskCoreTest, ARestartedDaemonGoesOnStoppingAnUnhealthyTask) {
  AssignedTask sick = task('a', TaskState::kRunning);
  sick.task.status.exit_code = manager::kStoppingExitCode;
  sick.task.status.message = "unhealthy";
  assign({sick});
  look({{id_of('a'), {"a", State::kRuns, Health::kStarting}}});
  const TaskStep stop = take(Kind::kStop);
  change('a', State::kEnded);
  core_.done(stop, {""}, at());
  EXPECT_EQ(state(), TaskState::kFailed);
}

}  // namespace
}  // namespace shoal::worker::task_core_test
