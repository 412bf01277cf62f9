#include "base/types/error_reason.h"
#include "model/task_conditions.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

using StorageWaitTest = TaskCoreTest;

TEST_F(StorageWaitTest, ATaskSaysWhyItWaitsAndStartsWhenItsStorageIsFree) {
  assign({task('a')});
  look();
  core_.done(take(Kind::kFetch), {""}, at());
  core_.done(take(Kind::kMake), {"a"}, at());
  core_.done(take(Kind::kStart), conflict("waiting").because(ErrorReason::kSecondWriter), at());
  EXPECT_TRUE(core_.take_steps().empty());
  now_ = now_ + TaskCore::kTryAgain;
  core_.tick(at());
  const TaskStep again = take(Kind::kStart);
  const manager::TaskStatus status = told().at(0).status;
  EXPECT_EQ(status.state, TaskState::kStarting);
  EXPECT_EQ(status.message, "waiting");
  EXPECT_EQ(status.reason, manager::TaskReason::kStorageInUse);
  change('a', State::kRuns);
  core_.done(again, {""}, at());
  EXPECT_EQ(state(), TaskState::kRunning);
}

}  // namespace
}  // namespace shoal::worker::task_core_test
