#include "worker/tasks/task_core.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/task_conditions.h"
#include "worker/tasks/task_core_fixture.h"

namespace shoal::worker::task_core_test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

TEST_F(TaskCoreTest, FromItsAssignmentToItsEnd) {
  assign({task('a')});
  look();
  const TaskStep fetch = take(Kind::kFetch);
  EXPECT_EQ(fetch.subject, "web:1");
  EXPECT_EQ(state(), TaskState::kPreparing);
  core_.done(fetch, {""}, at());
  core_.done(take(Kind::kMake), {"a"}, at());
  const TaskStep start = take(Kind::kStart);
  EXPECT_EQ(start.subject, "a");
  EXPECT_EQ(state(), TaskState::kStarting);
  change('a', State::kRuns, Health::kStarting);
  core_.done(start, {""}, at());
  EXPECT_THAT(told(), IsEmpty()) << "it is not healthy yet";
  change('a', State::kRuns, Health::kHealthy);
  const auto runs = core_.take_reports(at());
  ASSERT_EQ(runs.size(), 1U) << "told at once";
  EXPECT_EQ(runs[0].status.state, TaskState::kRunning);
  EXPECT_EQ(runs[0].status.container, "a");
  EXPECT_EQ(runs[0].status.running_at, at().wall);
  change('a', State::kEnded, Health::kUnchecked, 3);
  const auto ended = core_.take_reports(at());
  ASSERT_EQ(ended.size(), 1U);
  EXPECT_EQ(ended[0].status.state, TaskState::kFailed);
  EXPECT_THAT(ended[0].status.message, StartsWith("exit code 3: see `shoal service logs aaa"));
  EXPECT_EQ(ended[0].status.exit_code, 3);
  EXPECT_EQ(ended[0].status.running_at, runs[0].status.running_at);
  EXPECT_THAT(core_.take_steps(), IsEmpty()) << "its log is kept";
  core_.assign({.removed_tasks = {id_of('a')}}, at());
  const TaskStep remove = take(Kind::kRemove);
  core_.done(remove, {""}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  EXPECT_EQ(core_.next_deadline(), Instant::max()) << "nothing is left of it";
}

TEST_F(TaskCoreTest, AReadyTaskIsPreparedAndStartsOnlyWhenItIsTold) {
  AssignedTask ready = task('a');
  ready.task.desired = TaskState::kReady;
  ready.task.status.message = "the old task stops first";
  assign({ready});
  look();
  core_.done(take(Kind::kFetch), {""}, at());
  core_.done(take(Kind::kMake), {"a"}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  const auto reports = told();
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_EQ(reports[0].status.state, TaskState::kReady);
  EXPECT_EQ(reports[0].status.message, "the old task stops first");
  ready.task.status = reports[0].status;
  ready.task.desired = TaskState::kRunning;
  assign({ready}, false);
  take(Kind::kStart);
  EXPECT_EQ(told().at(0).status.message, "");
}

TEST_F(TaskCoreTest, ATaskIsPreparedWhileItWaitsForThePoliciesOfOtherNodes) {
  AssignedTask waiting = task('a');
  waiting.wait = true;
  assign({waiting});
  look();
  core_.done(take(Kind::kFetch), {""}, at());
  core_.done(take(Kind::kMake), {"a"}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  assign({task('a')}, false);
  take(Kind::kStart);
}

TEST_F(TaskCoreTest, AQuickStartIsToldOnce) {
  run('a');
  EXPECT_EQ(state(), TaskState::kRunning);
  change('a', State::kEnded);
  EXPECT_EQ(state(), TaskState::kComplete);
}

TEST_F(TaskCoreTest, WhatIsNotWantedRunsUntilItMayStop) {
  run('a');
  (void)told();
  AssignedTask last = task('a', TaskState::kRunning);
  last.task.desired = TaskState::kShutdown;
  assign({last}, false);
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  last.stop = true;
  assign({last}, false);
  const TaskStep stop = take(Kind::kStop);
  // Its end may be known later than that the call is over.
  core_.done(stop, {""}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  last.stop = false;  // says a new leader
  assign({last});
  change('a', State::kEnded, Health::kUnchecked, 143);
  EXPECT_EQ(state(), TaskState::kShutdown);
}

TEST_F(TaskCoreTest, ATaskOutlastsTheHandshakesOfDistantNodes) {
  EXPECT_EQ(TaskCore::stop_delay(std::chrono::milliseconds(2)), Duration());
  run('a');
  Assignments news{.tasks = {task('a', TaskState::kRunning)}};
  news.tasks[0].task.desired = TaskState::kShutdown;
  news.tasks[0].stop = true;
  for (int second = 0; second < 2; ++second) {  // A repetition does not extend the delay.
    core_.assign(news, at(), TaskCore::stop_delay(std::chrono::milliseconds(100)));
    EXPECT_THAT(core_.take_steps(), IsEmpty());
    now_ = now_ + std::chrono::seconds(1);
    core_.tick(at());
  }
  take(Kind::kStop);
}

TEST_F(TaskCoreTest, AHostShutdownReportsATaskOnlyAfterItsContainerHasExited) {
  run('a', Health::kHealthy);
  core_.set_host_stopping(true, at());
  EXPECT_FALSE(core_.is_drained());
  AssignedTask drained = task('a', TaskState::kRunning);
  drained.task.status.container = "a";
  drained.stop = true;
  assign({drained}, false);
  EXPECT_TRUE(core_.is_drained());
  change('a', State::kRuns, Health::kUnhealthy);
  EXPECT_THAT(core_.take_steps(), IsEmpty()) << "it must get only one stop signal";
  EXPECT_THAT(told(), IsEmpty()) << "its replacement must not start yet";
  change('a', State::kEnded, Health::kUnchecked, 0);
  EXPECT_EQ(state(), TaskState::kShutdown);
}

TEST_F(TaskCoreTest, NoTaskStartsDuringAHostShutdown) {
  core_.set_host_stopping(true, at());
  assign({task('a'), task('b')});
  look({{id_of('b'), TaskContainer{.id = "b"}}});
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  EXPECT_TRUE(core_.is_drained());
  core_.set_host_stopping(false, at());
  EXPECT_EQ(core_.take_steps().size(), 2U);
}

TEST_F(TaskCoreTest, TheAnswerToAnEarlierHostShutdownStopsNothing) {
  run('a');
  AssignedTask stale = task('a', TaskState::kRunning);
  stale.stop = true;
  assign({stale});
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  core_.set_host_stopping(true, at());
  EXPECT_FALSE(core_.is_drained());
}

TEST_F(TaskCoreTest, ATaskThatTheLastShutdownStoppedIsNotComplete) {
  assign({task('a', TaskState::kRunning)});
  look({{id_of('a'), TaskContainer{.id = "a", .state = State::kEnded, .stopped = true}}});
  EXPECT_EQ(state(), TaskState::kShutdown);
}

TEST_F(TaskCoreTest, WhatDidNotBeginDoesNot) {
  AssignedTask last = task('a');
  assign({last});
  look();
  const TaskStep fetch = take(Kind::kFetch);
  last.task.desired = TaskState::kShutdown;
  assign({last}, false);
  EXPECT_EQ(state(), TaskState::kShutdown) << "an image may take minutes";
  core_.done(fetch, {""}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
}

TEST_F(TaskCoreTest, RefusalsAreToldInTheirWords) {
  assign({task('a'), task('b')});
  look();
  const TaskStep fetch = take(Kind::kFetch);
  core_.done(fetch, not_found("No such image:\n\x07" + std::string(2000, 'x')), at());
  const auto both = core_.take_reports(at());
  ASSERT_EQ(both.size(), 2U) << "one look for both";
  EXPECT_EQ(both[1].status.state, TaskState::kRejected);
  EXPECT_TRUE(both[1].status.message.starts_with("No such image: ?xxx"));
  EXPECT_EQ(both[1].status.message.size(), TaskCore::kMostMessage);
}

TEST_F(TaskCoreTest, AnImageThatDoesNotComeIsSaid) {
  assign({task('a')});
  look();
  const TaskStep fetch = take(Kind::kFetch);
  ASSERT_EQ(told().size(), 1U);
  EXPECT_EQ(core_.next_deadline(), Instant{1'000'000'000} + ImageFetches::kLateImage);
  now_ = core_.next_deadline();
  core_.tick(at());
  assign({task('a'), task('b')}, false);
  const auto late = told();
  ASSERT_EQ(late.size(), 2U);
  for (const manager::TaskReport& report : late) {
    EXPECT_EQ(report.status.state, TaskState::kPreparing);
    EXPECT_THAT(report.status.message, HasSubstr("the registry is slow"));
  }
  EXPECT_GT(core_.next_deadline(), now_) << "said once";
  core_.done(fetch, {""}, at());
  EXPECT_EQ(core_.take_steps().size(), 2U) << "both are made";
  const auto came = told();
  ASSERT_EQ(came.size(), 2U);
  EXPECT_EQ(came[0].status.message, "");
}

TEST_F(TaskCoreTest, WhoseImageCameOtherwiseDoesNotWaitForItsFetch) {
  assign({task('a')});
  look();
  const TaskStep fetch = take(Kind::kFetch);
  const auto pass = [&] {
    now_ = now_ + ImageFetches::kFindAgain;
    core_.tick(at());
  };
  pass();
  pass();
  const TaskStep find = take(Kind::kFind);
  pass();
  EXPECT_TRUE(core_.take_steps().empty()) << "one at a time";
  core_.done(find, not_found("not yet"), at());
  EXPECT_TRUE(core_.take_steps().empty());
  pass();
  core_.done(take(Kind::kFind), {""}, at());
  take(Kind::kMake);
  assign({task('a'), task('b')}, false);
  EXPECT_TRUE(core_.take_steps().empty()) << "the fetch is still under way";
  core_.done(fetch, not_found("its registry gave up"), at());
  const auto reports = told();
  ASSERT_EQ(reports.size(), 2U);
  EXPECT_EQ(reports[0].status.state, TaskState::kPreparing);
  EXPECT_EQ(reports[1].status.state, TaskState::kRejected);
}

TEST_F(TaskCoreTest, WhyItIsNotHealthyYetIsSaid) {
  run('a', Health::kStarting);
  (void)told();
  const auto say = [&](const std::string& why) {
    core_.changed(id_of('a'), {"a", State::kRuns, Health::kStarting, 0, ++number_, why}, at());
    const auto reports = told();
    return reports.size() == 1 ? reports[0].status.message : "nothing";
  };
  EXPECT_EQ(say("it failed 1 of 3 times"), "it failed 1 of 3 times");
  EXPECT_EQ(say("it failed 2 of 3 times"), "it failed 2 of 3 times");
  change('a', State::kRuns, Health::kHealthy);
  const auto runs = told();
  ASSERT_EQ(runs.size(), 1U);
  EXPECT_EQ(runs[0].status.state, TaskState::kRunning);
  EXPECT_EQ(runs[0].status.message, "");
}

TEST_F(TaskCoreTest, AStartThatFailsIsRejected) {
  assign({task('a')});
  look();
  core_.done(take(Kind::kFetch), {""}, at());
  core_.done(take(Kind::kMake), {"a"}, at());
  core_.done(take(Kind::kStart), already_exists("port 80 is taken"), at());
  const auto reports = told();
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_EQ(reports[0].status.state, TaskState::kRejected);
  EXPECT_EQ(reports[0].status.message, "port 80 is taken");
  EXPECT_EQ(reports[0].status.exit_code, 128);
  EXPECT_THAT(core_.take_steps(), IsEmpty());
}

class OutgoingContainerTest : public TaskCoreTest {
 protected:
  static AssignedTask of_slot(char letter, TaskState known = TaskState::kAssigned) {
    AssignedTask out = task(letter, known);
    out.service_name = "db";
    out.task.slot = 1;
    return out;
  }
  // Assigns task a of slot db.1 while container x runs, and returns whether a waits for x.
  bool waits_for(const std::string& slot, bool has_mounts, std::vector<AssignedTask> known = {}) {
    core_ = TaskCore();
    known.push_back(of_slot('a'));
    assign(known);
    look(
        {{id_of('x'), {.id = "x", .state = State::kRuns, .slot = slot, .has_mounts = has_mounts}}});
    for (const TaskStep& step : core_.take_steps()) {
      if (step.kind == Kind::kFetch) core_.done(step, {""}, at());
    }
    core_.done(take(Kind::kMake), {"a"}, at());
    core_.tick(at());
    if (!core_.take_steps().empty()) return false;
    EXPECT_EQ(told().at(0).status.message, "waiting for task " + id_of('x').str() + " to stop");
    change('x', State::kEnded);
    core_.tick(at());
    EXPECT_EQ(take(Kind::kStart).subject, "a");
    return true;
  }
};

TEST_F(OutgoingContainerTest, ATaskWaitsForAContainerThatTheManagersDoNotKnow) {
  EXPECT_TRUE(waits_for("db.1", false));
  EXPECT_TRUE(waits_for("renamed.1", true));
  EXPECT_FALSE(waits_for("web.1", false));
}

TEST_F(OutgoingContainerTest, ATaskWaitsForAnOrphanButNotForAStartFirstPredecessor) {
  EXPECT_TRUE(waits_for("db.1", true, {of_slot('x', TaskState::kOrphaned)}));
  EXPECT_FALSE(waits_for("db.1", true, {of_slot('x', TaskState::kRunning)}));
}

// The daemon died and is back: containers go on, and what nobody heard is told.
TEST_F(TaskCoreTest, AfterAStartThingsAreAsTheyAre) {
  std::vector<AssignedTask> all;
  for (const char letter : {'a', 'b', 'c', 'd'}) {
    all.push_back(task(letter, TaskState::kRunning));
    all.back().task.status.container = letter;
  }
  assign(all);
  look({{id_of('a'), {"a", State::kRuns, Health::kStarting, 0, 0}},
        {id_of('b'), {"b", State::kEnded, Health::kUnchecked, 7, 0}},
        {id_of('d'), {"d", State::kRuns, Health::kUnchecked, 0, 0}},
        {id_of('x'), {"x", State::kRuns, Health::kUnchecked, 0, 0}}});
  const auto reports = core_.take_reports(at());
  ASSERT_EQ(reports.size(), 2U);
  EXPECT_THAT(reports[0].status.message, StartsWith("exit code 7: "));
  EXPECT_THAT(reports[1].status.message, HasSubstr("is gone"));
  const TaskStep stop = take(Kind::kStop);
  EXPECT_EQ(stop.subject, "x") << "nobody's";
  change('x', State::kEnded);
  core_.done(stop, {""}, at());
  core_.done(take(Kind::kKeepContainer), {""}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
}

TEST_F(TaskCoreTest, ARemovedNodeStopsItsTasksAndKeepsTheirVolumes) {
  run('a');
  core_.evict(at());
  const TaskStep stop = take(Kind::kStop);
  change('a', State::kEnded);
  core_.done(stop, {""}, at());
  core_.done(take(Kind::kKeepVolumes), {""}, at());
  EXPECT_EQ(core_.next_deadline(), Instant::max());
}

TEST_F(TaskCoreTest, ADaemonThatStartsOnARemovedNodeStopsTheTasksThatItFinds) {
  core_.evict(at());
  look({{id_of('a'), {"a", State::kRuns, Health::kUnchecked, 0, 0}}});
  take(Kind::kStop);
}

TEST_F(TaskCoreTest, AnEndedTaskThatIsOnlyOmittedKeepsItsVolumes) {
  run('a');
  change('a', State::kEnded);
  assign({});
  core_.done(take(Kind::kKeepVolumes), {""}, at());
  EXPECT_EQ(core_.next_deadline(), Instant::max());
}

TEST_F(TaskCoreTest, ARemovalThatWasAnnouncedSurvivesANewSession) {
  run('a');
  AssignedTask removed = task('a', TaskState::kRunning);
  removed.task.desired = TaskState::kRemove;
  assign({removed}, false);
  assign({});
  const TaskStep stop = take(Kind::kStop);
  change('a', State::kEnded);
  core_.done(stop, {""}, at());
  take(Kind::kRemove);
}

TEST_F(TaskCoreTest, NothingIsTouchedBeforeTheFirstAssignments) {
  assign({}, false);
  change('a', State::kRuns);
  core_.tick(at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
}

TEST_F(TaskCoreTest, ToldAgainUntilItIsKnown) {
  run('a');
  EXPECT_EQ(state(), TaskState::kRunning);
  EXPECT_THAT(told(), IsEmpty());
  now_ = now_ + TaskCore::kTellAgain;
  EXPECT_EQ(state(), TaskState::kRunning);
  // A new session whose managers have not heard of it.
  assign({task('a')});
  EXPECT_EQ(core_.take_reports(at()).size(), 1U);
  AssignedTask known = task('a', TaskState::kRunning);
  known.task.status.container = "a";
  assign({known}, false);
  now_ = now_ + TaskCore::kTellAgain * 2;
  EXPECT_THAT(told(), IsEmpty());
  EXPECT_EQ(core_.next_deadline(), Instant::max());
}

TEST_F(TaskCoreTest, WhomTheManagersGaveUpIsStopped) {
  run('a');
  (void)told();
  assign({task('a', TaskState::kOrphaned)});
  EXPECT_EQ(take(Kind::kStop).subject, "a");
  EXPECT_THAT(told(), IsEmpty());
}

TEST_F(TaskCoreTest, WithoutContainerdNewTasksAreRejectedAndOthersWait) {
  AssignedTask old = task('b', TaskState::kRunning);
  old.task.status.container = "b";
  assign({task('a'), old});
  (void)take(Kind::kLook);
  core_.looked(unavailable("containerd does not answer"), at());
  const auto reports = told();
  ASSERT_EQ(reports.size(), 1U);
  EXPECT_EQ(reports[0].id, id_of('a'));
  EXPECT_EQ(reports[0].status.state, TaskState::kRejected);
  EXPECT_EQ(reports[0].status.message, "containerd does not answer");
  now_ = now_ + TaskCore::kTryAgain;
  core_.tick(at());
  look({{id_of('b'), {"b", State::kRuns, Health::kUnchecked, 0, 0}}});
  EXPECT_THAT(core_.take_steps(), IsEmpty());
}

TEST_F(TaskCoreTest, AStopThatFailsIsTriedAgain) {
  run('a');
  assign({});
  core_.done(take(Kind::kStop), unavailable("containerd does not answer"), at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
  EXPECT_EQ(core_.next_deadline(), now_ + TaskCore::kTryAgain);
  now_ = core_.next_deadline();
  core_.tick(at());
  core_.done(take(Kind::kStop), not_found("No such container"), at());
  EXPECT_EQ(core_.next_deadline(), Instant::max());
}

TEST_F(TaskCoreTest, AStopThatKeepsFailingBacksOff) {
  run('a');
  assign({});
  for (const int seconds : {1, 2, 4, 8, 8}) {
    core_.done(take(Kind::kStop), unavailable("containerd does not answer"), at());
    EXPECT_EQ(core_.next_deadline(), now_ + std::chrono::seconds(seconds));
    now_ = core_.next_deadline();
    core_.tick(at());
  }
}

// Two threads may bring news of one container in the wrong order.
TEST_F(TaskCoreTest, ARunningTaskReportsItsProcessAndPorts) {
  assign({task('a', TaskState::kStarting)});
  const std::vector<manager::ServicePort> ports{{.target = 80, .published = 32768}};
  look({{id_of('a'), {.id = "a", .state = State::kRuns, .pid = 4711, .ports = ports}}});
  const manager::TaskStatus status = told().at(0).status;
  EXPECT_EQ(status.pid, 4711U);
  EXPECT_EQ(status.ports, ports);
  change('a', State::kEnded);
  EXPECT_EQ(told().at(0).status.pid, 0U);
}

TEST_F(TaskCoreTest, OlderNewsArePassedOver) {
  run('a');
  (void)told();
  change('a', State::kEnded);
  EXPECT_EQ(state(), TaskState::kComplete);
  core_.changed(id_of('a'), {"a", State::kRuns, Health::kUnchecked, 0, number_ - 1}, at());
  EXPECT_THAT(core_.take_steps(), IsEmpty());
}

}  // namespace
}  // namespace shoal::worker::task_core_test
