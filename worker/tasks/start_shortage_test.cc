#include "model/released_sentences.h"
#include "model/task_conditions.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

class StartShortageTest : public TaskCoreTest {
 protected:
  // Returns the status of a task whose step `failing` finds no space.
  manager::TaskStatus fail_at(Kind failing) {
    assign({task('a')});
    look();
    for (const Kind kind : {Kind::kFetch, Kind::kMake}) {
      if (kind == failing) break;
      core_.done(take(kind), {"a"}, at());
    }
    core_.done(take(failing), resource_exhausted("No space left on device"), at());
    manager::TaskStatus status = told().at(0).status;
    EXPECT_EQ(status.state, TaskState::kRejected);
    // An older manager reads the message.
    EXPECT_EQ(status.reason, manager::released_reason(status.state, status.message));
    return status;
  }
};

TEST_F(StartShortageTest, AFullNodeGivesUpATaskThatItCannotCreate) {
  core_.set_shortages({Shortage::kDisk});
  EXPECT_EQ(fail_at(Kind::kMake).message, "the node gave up the task: No space left on device");
}

TEST_F(StartShortageTest, AFullNodeGivesUpATaskThatItCannotStart) {
  core_.set_shortages({Shortage::kDisk});
  EXPECT_TRUE(manager::is_given_up(fail_at(Kind::kStart)));
}

TEST_F(StartShortageTest, AFullVolumeIsTheTasksFault) {
  EXPECT_FALSE(manager::is_given_up(fail_at(Kind::kStart)));
}

TEST_F(StartShortageTest, AnImageThatFillsTheDiskIsTheTasksFault) {
  core_.set_shortages({Shortage::kDisk});
  EXPECT_FALSE(manager::is_given_up(fail_at(Kind::kFetch)));
}

}  // namespace
}  // namespace shoal::worker::task_core_test
