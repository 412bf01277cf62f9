#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

using Names = std::set<std::string>;

TEST_F(TaskCoreTest, AnUnknownTaskIsReportedUntilItHasExited) {
  EXPECT_EQ(core_.unknown_tasks(), std::nullopt);
  assign({task('a', TaskState::kRunning)});
  EXPECT_EQ(core_.unknown_tasks(), std::nullopt);
  look({{id_of('a'), {.id = "a", .state = State::kRuns, .slot = "web.1"}},
        {id_of('b'), {.id = "b", .state = State::kRuns, .slot = "my.db.1"}}});
  EXPECT_EQ(core_.unknown_tasks(), Names{"my.db"});
  const TaskStep stop = take(Kind::kStop);
  core_.done(stop, {""}, at());
  EXPECT_EQ(core_.unknown_tasks(), Names{"my.db"});
  change('b', State::kEnded);
  EXPECT_EQ(core_.unknown_tasks(), Names());
}

TEST_F(TaskCoreTest, AnUnknownTaskThatIsStartingIsReported) {
  AssignedTask db = task('a');
  db.service_name = "db";
  db.task.slot = 1;
  assign({db});
  look();
  core_.done(take(Kind::kFetch), {""}, at());
  core_.done(take(Kind::kMake), {"a"}, at());
  take(Kind::kStart);
  assign({});
  EXPECT_EQ(core_.unknown_tasks(), Names{"db"});
}

TEST_F(TaskCoreTest, WithoutContainerdANodeReportsOnlyIfItCannotRunATask) {
  assign({});
  core_.looked(unavailable("containerd does not answer"), at());
  EXPECT_EQ(core_.unknown_tasks(), std::nullopt);
  core_.looked(not_found("there is no containerd, and no container"), at());
  EXPECT_EQ(core_.unknown_tasks(), Names());

  core_ = TaskCore();
  core_.set_rebooted(now_);
  assign({});
  core_.looked(unavailable("containerd does not answer"), at());
  EXPECT_EQ(core_.unknown_tasks(), Names());
}

}  // namespace
}  // namespace shoal::worker::task_core_test
