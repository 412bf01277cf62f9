#include "cli/deploy/plan/watch.h"

#include "base/types/format.h"
#include "cli/deploy/fakes/test_project.h"
#include "cli/deploy/plan/addresses.h"
#include "model/services.h"

namespace shoal::cli::deploy {
namespace {

using manager::TaskState;
using services::Restart;
using services::UpdateStatus;
using namespace std::chrono_literals;

class DeployWatch : public testing::Test {
 protected:
  DeployWatch() {
    seen_.at = WallTime() + 24h;
    seen_.state.set_wanted(1);
    service().set_revision(1);
    service().mutable_spec()->mutable_update()->set_monitor(Duration(5s).count());
  }

  services::Service& service() { return *seen_.state.mutable_service(); }
  Restart& restart() { return *service().mutable_spec()->mutable_task()->mutable_restart(); }
  void set_update(UpdateStatus::State state) { service().mutable_update()->set_state(state); }
  void begin(Watch::Options options = {.sent = true}) { watch_.emplace(seen_, options, now_); }

  // Changes the task `id`, or adds it to the present revision.
  void set_task(const std::string& id, TaskState state) {
    auto task =
        std::ranges::find(seen_.tasks, id, [](const auto& each) { return each.task().id(); });
    if (task == seen_.tasks.end()) {
      task = seen_.tasks.emplace(task);
      task->set_node("h2");
      task->mutable_task()->set_id(id);
      task->mutable_task()->set_slot(1);
      task->mutable_task()->set_revision(service().revision());
      task->mutable_task()->set_created_at(std::ssize(seen_.tasks));
    }
    services::TaskStatus& status = *task->mutable_task()->mutable_status();
    status.set_state(static_cast<uint32_t>(state));
    status.set_at(seen_.at.nanoseconds);
    if (state == TaskState::kRunning) status.set_running_at(status.at());
  }

  // Watches an unchanged service whose task t3 has just started, after two crashes.
  void begin_in_crash_loop(Duration run) {
    for (const char* id : {"t1", "t2"}) {
      set_task(id, TaskState::kRunning);
      seen_.at = seen_.at + run;
      set_task(id, TaskState::kFailed);
    }
    set_task("t3", TaskState::kRunning);
    begin({.sent = false});
    EXPECT_EQ(after(0s), "ready: running on h2 (checking that it does not crash again)");
  }

  // Returns a line such as "failed: keeps failing [t3]".
  std::string after(Duration time) {
    seen_.state.clear_running();
    seen_.state.clear_current();
    for (const control::ListedTask& each : seen_.tasks) {
      if (each.task().status().state() != static_cast<uint32_t>(TaskState::kRunning)) continue;
      seen_.state.set_running(seen_.state.running() + 1);
      seen_.state.set_current(seen_.state.current() +
                              (each.task().revision() == service().revision() ? 1 : 0));
    }
    now_ = now_ + time;
    seen_.at = seen_.at + time;
    const Watch::Verdict verdict = watch_->look(seen_, now_);
    const std::array words = {"waiting: ", "ready: ", "done: ", "failed: "};
    return format("{}{}{}", words.at(static_cast<size_t>(verdict.state)), verdict.text,
                  verdict.task ? " [" + verdict.task->task().id() + "]" : "");
  }

  Observation seen_;
  Instant now_;
  std::optional<Watch> watch_;
};

TEST_F(DeployWatch, ANewServiceIsReadyWhenItRunsAndDoneAfterItsMonitorPeriod) {
  begin();
  set_task("t1", TaskState::kStarting);
  EXPECT_EQ(after(0s), "waiting: starting");
  EXPECT_EQ(after(3s), "waiting: starting (waiting for the health check on h2)");
  set_task("t1", TaskState::kRunning);
  EXPECT_EQ(after(1s), "ready: running on h2");
  EXPECT_EQ(after(5s), "done: running on h2");
}

TEST_F(DeployWatch, ExitingWithZeroIsASuccessUnlessTheTaskRestarts) {
  begin();
  set_task("t1", TaskState::kComplete);
  EXPECT_EQ(after(1s), "waiting: starting (1 task has failed)");
  for (const Restart::Condition condition : {Restart::NONE, Restart::ON_FAILURE}) {
    restart().set_condition(condition);
    begin();
    EXPECT_EQ(after(1s), "done: completed");
  }
}

TEST_F(DeployWatch, GivesUpAfterThreeNewFailuresOrMoreIfADependencyMayBeSlow) {
  set_task("old", TaskState::kFailed);
  const Observation before = seen_;
  begin();
  for (const char* id : {"t1", "t2"}) set_task(id, TaskState::kFailed);
  EXPECT_EQ(after(1s), "waiting: starting (2 tasks have failed)");
  set_task("t3", TaskState::kRejected);
  EXPECT_EQ(after(9s), "failed: keeps failing [t3]");
  watch_.emplace(before, Watch::Options{.sent = true, .expects_failures = true}, now_);
  EXPECT_EQ(after(59s), "waiting: starting (3 tasks have failed)");
  set_task("t4", TaskState::kFailed);
  EXPECT_EQ(after(1s), "failed: keeps failing [t4]");
}

TEST_F(DeployWatch, ACrashLoopFailsEvenIfEachObservationShowsARunningTask) {
  begin_in_crash_loop(10s);
  EXPECT_THAT(after(10s), testing::StartsWith("ready"));
  set_task("t3", TaskState::kFailed);
  set_task("t4", TaskState::kRunning);
  EXPECT_THAT(after(10s), testing::StartsWith("ready"));
  set_task("t4", TaskState::kFailed);
  set_task("t5", TaskState::kRunning);
  EXPECT_EQ(after(0s), "failed: keeps failing [t4]");
}

TEST_F(DeployWatch, ACrashLoopEndsWhenATaskOutlastsItsPredecessors) {
  begin_in_crash_loop(10s);
  EXPECT_EQ(after(20s), "done: running on h2");
  EXPECT_EQ(watch_->look(seen_, now_).warning, "");
}

TEST_F(DeployWatch, ACrashLoopThatIsTooSlowToWaitForIsAWarning) {
  begin_in_crash_loop(10min);
  EXPECT_EQ(after(90s), "done: running on h2");
  EXPECT_THAT(watch_->look(seen_, now_).warning, testing::HasSubstr("crash loop"));
}

TEST_F(DeployWatch, AStartWaitsForTheSuccessorOfAnEndedTask) {
  restart().set_condition(Restart::NONE);
  for (const TaskState state : {TaskState::kComplete, TaskState::kShutdown, TaskState::kFailed}) {
    set_task("t1", state);
    EXPECT_TRUE(has_ended_replica(seen_));
    begin({.started = true});
    EXPECT_EQ(after(1s), "waiting: starting");
  }
  set_task("t2", TaskState::kComplete);
  EXPECT_EQ(after(1s), "done: completed");
}

TEST_F(DeployWatch, ATaskThatIsNotRestartedFailsAtOnce) {
  restart().set_condition(Restart::NONE);
  begin();
  set_task("t1", TaskState::kFailed);
  EXPECT_EQ(after(0s), "failed: failed [t1]");
  EXPECT_TRUE(has_ended_replica(seen_));
}

TEST_F(DeployWatch, AnOldTaskOfARestoredRevisionDoesNotCount) {
  restart().set_condition(Restart::NONE);
  set_task("t1", TaskState::kComplete);
  service().set_revision(2);
  set_task("t2", TaskState::kComplete);
  begin();
  service().set_revision(1);
  EXPECT_EQ(after(0s), "waiting: starting");
}

TEST_F(DeployWatch, ATaskThatFailsBetweenTheTwoReadsIsNoSuccess) {
  begin();
  set_task("t1", TaskState::kFailed);
  seen_.state.set_running(1);
  seen_.state.set_current(1);
  EXPECT_EQ(watch_->look(seen_, now_).state, Watch::State::kWaiting);
}

TEST_F(DeployWatch, ARollbackIsAFailureOfTheNewRevisionOnlyInItsOwnDeployment) {
  set_task("old", TaskState::kRunning);
  begin();
  service().set_revision(2);
  set_update(UpdateStatus::UPDATING);
  set_task("new", TaskState::kFailed);
  service().set_revision(1);
  set_update(UpdateStatus::ROLLING_BACK);
  set_task("restored", TaskState::kFailed);
  EXPECT_EQ(after(1s), "waiting: rolling back");
  set_update(UpdateStatus::ROLLED_BACK);
  EXPECT_EQ(after(1s), "failed: failed, and was rolled back [new]");
  begin({.sent = false});
  EXPECT_EQ(after(0s), "done: running on h2");
}

TEST_F(DeployWatch, FollowsTheUpdateOfAKilledDeployment) {
  set_update(UpdateStatus::UPDATING);
  set_task("t1", TaskState::kRunning);
  begin({.sent = false});
  EXPECT_EQ(after(1s), "waiting: updating");
  set_task("t1", TaskState::kFailed);
  set_update(UpdateStatus::PAUSED);
  EXPECT_EQ(after(1s), "failed: failed, and was not rolled back [t1]");
  EXPECT_TRUE(has_unfinished_update(seen_));
}

TEST_F(DeployWatch, EveryWaitEnds) {
  begin();
  set_task("t1", TaskState::kPending);
  EXPECT_EQ(after(0s), "waiting: starting");
  EXPECT_EQ(after(41s), "failed: cannot be placed [t1]");
  set_task("t1", TaskState::kPreparing);
  EXPECT_EQ(after(9min), "waiting: starting");
  EXPECT_THAT(after(1min), testing::StartsWith("failed: is not done after"));
  begin({.sent = true, .timeout = 7s});
  EXPECT_EQ(after(8s), "failed: is not done after 7 seconds (see --wait-timeout) [t1]");
}

TEST_F(DeployWatch, TheAddressesIncludeAllocatedAndBoundPorts) {
  const Project project = project_with(R"({"a": {}})");
  services::Port port;
  port.set_target(443);
  port.set_published(30000);
  *service().add_ports() = port;
  port.set_target(5432);
  port.set_published(5432);
  port.set_mode(services::HOST);
  *service().add_ports() = port;
  const Service bound{.key = "a",
                      .spec = json_of(R"({"Labels": {"shoal.publish.5432.ip": "::1"}})")};
  set_task("t1", TaskState::kRunning);
  seen_.state.set_running(1);
  *seen_.tasks[0].add_ports() = port;
  EXPECT_THAT(
      addresses_of(project, bound, seen_, empty_cluster(project), {}),
      testing::ElementsAre("https://192.0.2.1:30000 (on every node)", "[::1]:5432 (on h2)"));
}

}  // namespace
}  // namespace shoal::cli::deploy
