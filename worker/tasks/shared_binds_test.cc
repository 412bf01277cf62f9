#include "worker/tasks/shared_binds.h"

#include <gmock/gmock.h>

#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

TEST(SharedBinds, ANodeWithoutTheShareRejectsTheTask) {
  containers::ContainerSpec spec;
  containers::Mount& mount = *spec.add_mounts();
  mount.set_type("bind");
  mount.set_source("/shoal-test-share");
  EXPECT_TRUE(find_shared_binds(spec).ok());
  EXPECT_TRUE(spec.shared_paths().empty());
  spec.add_shared_paths("/shoal-test-share");
  const Status refused = find_shared_binds(spec);
  ASSERT_FALSE(refused.ok());
  EXPECT_THAT(refused.error().message, ::testing::HasSubstr("this node has not mounted"));
}

TEST_F(TaskCoreTest, ARunningSoleReplicaReportsItsSharedBindsOnceTheManagersCanStoreThem) {
  AssignedTask running = task('a', TaskState::kRunning);
  running.task.status.container = "a";
  assign({running});
  TaskContainer container{.id = "a", .state = State::kRuns};
  container.shared_paths = {"/mnt/share"};
  look({{id_of('a'), container}});
  EXPECT_TRUE(told().empty());
  change('a', State::kRuns);
  running.keeps_volumes = true;
  assign({running}, false);
  const std::vector<manager::TaskReport> reports = told();
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_THAT(reports[0].status.shared_paths, ElementsAre("/mnt/share"));
}

}  // namespace
}  // namespace shoal::worker::task_core_test
