#include "worker/tasks/anonymous_volumes.h"

#include "model/slot_volumes.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

containers::ContainerSpec with_volumes_at(const std::vector<std::string>& targets) {
  containers::ContainerSpec spec;
  spec.set_name("my.db.1.task");
  for (const std::string& target : targets) {
    containers::Mount& mount = *spec.add_mounts();
    mount.set_type("volume");
    mount.set_target(target);
  }
  return spec;
}

TEST(AnonymousVolumes, TheLastContainerPrecedesTheRecordAndANewName) {
  containers::ContainerSpec last = with_volumes_at({"/last"});
  last.mutable_mounts(0)->set_anonymous(true);
  last.mutable_mounts(0)->set_source("random");
  containers::ContainerSpec spec = with_volumes_at({});
  for (const char* target : {"/last", "/recorded", "/gone"}) {
    (*spec.mutable_slot_volumes()->mutable_names())[target] = "earlier";
  }
  name_slot_volumes(with_volumes_at({"/last", "/recorded/", "/new"}), last, spec);
  const manager::Labels expected = {{"/last", "random"},
                                    {"/recorded", "earlier"},
                                    {"/new", manager::name_for_path("my.db", "/new") + ".1"}};
  EXPECT_EQ(anonymous_volumes_of(spec), expected);
}

TEST(AnonymousVolumes, OnlyWritableLocalDataBelongsToASlot) {
  containers::ContainerSpec all = with_volumes_at({"/ro", "/plugin", "/named", "/run", "/var/log"});
  all.mutable_mounts(0)->set_read_only(true);
  all.mutable_mounts(1)->set_volume_driver("nas");
  all.mutable_mounts(2)->set_source("data");
  containers::ContainerSpec spec = all;
  name_slot_volumes(all, {}, spec);
  EXPECT_TRUE(anonymous_volumes_of(spec).empty());
  EXPECT_EQ(spec.mounts(3).source(), "");
}

TEST_F(TaskCoreTest, ARunningTaskReportsTheVolumesThatItsSlotAdoptsAndKeepsThem) {
  const manager::Labels volumes = {{"/data", "random"}};
  AssignedTask sole = task('a', TaskState::kRunning);
  sole.task.status.container = "a";
  assign({sole});
  look({{id_of('a'),
         TaskContainer{.id = "a", .state = State::kRuns, .anonymous_volumes = volumes}}});
  EXPECT_TRUE(told().empty());

  sole.keeps_volumes = true;
  assign({sole}, false);
  const std::vector<manager::TaskReport> reports = told();
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_EQ(reports[0].status.anonymous_volumes, volumes);

  change('a', State::kEnded);
  Assignments removal;
  removal.removed_tasks = {id_of('a')};
  core_.assign(removal, at());
  take(Kind::kKeepVolumes);
}

}  // namespace
}  // namespace shoal::worker::task_core_test
