// A task whose node cannot stop it keeps its traffic until its successor runs.
#include "manager/dispatcher/services_fixture.h"
#include "model/node_conditions.h"

namespace shoal::manager {
namespace {

class UnstoppableTest : public ServicesTest {
 protected:
  void warn(const std::vector<HealthWarning>& warnings) {
    dispatcher_.health_reported('a', warnings);
    pump();
  }
  void hang() { warn({{Code::kDiskStalled, "cause", "remedy"}}); }
  bool gets_traffic() {
    advance(kPushInterval);
    follow('a');
    follow('b');
    return views('b').back().backends.contains(old_);
  }

  const ServiceId web_ = create(spec_of("web"));
  const TaskId old_ = run_one(web_, 'a');
};

TEST_F(UnstoppableTest, ItLeavesWhenItsSuccessorRuns) {
  hang();
  stop(old_);
  const TaskId next = place(web_, 'b');
  EXPECT_TRUE(gets_traffic());
  EXPECT_EQ(may_stop(old_), false);
  become(next, TaskState::kRunning);
  EXPECT_FALSE(gets_traffic());
  EXPECT_EQ(may_stop(old_), true);
}

TEST_F(UnstoppableTest, ItComesBackIfTheHangIsNoticedLateAndLeavesAfterTheRepair) {
  stop(old_);
  EXPECT_FALSE(gets_traffic());
  hang();
  EXPECT_TRUE(gets_traffic());
  warn({});
  EXPECT_FALSE(gets_traffic());
  EXPECT_EQ(may_stop(old_), true);
}

TEST_F(UnstoppableTest, ARemovedReplicaLeavesImmediately) {
  hang();
  run(ChangeTasks{.service = web_, .remove = {old_}});
  EXPECT_FALSE(gets_traffic());
}

}  // namespace
}  // namespace shoal::manager
