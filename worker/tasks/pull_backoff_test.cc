// How TaskCore delays the pulls that follow a failed one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/tasks/task_core.h"

namespace shoal::worker {
namespace {

using std::chrono::seconds;

class PullBackoffTest : public testing::Test {
 protected:
  PullBackoffTest() {
    task_.task.status.state = manager::TaskState::kAssigned;
    task_.spec.image = "web:1";
    Assignments nothing;
    nothing.complete = true;
    core_.assign(nothing, at());
    core_.looked(TaskCore::Found(), at());
    core_.take_steps();
  }

  TaskCore::Moment at() const { return {now_, {now_.nanoseconds}}; }
  // Replaces the task, as the managers do after it was rejected.
  void restart() {
    Assignments news;
    news.complete = true;
    task_.task.id = TaskId(std::string(kIdLength, letter_++));
    news.tasks = {task_};
    core_.assign(news, at());
  }
  // Lets time pass until the core takes a step of this kind. The image is never found before.
  TaskStep await(TaskStep::Kind kind) {
    for (int turn = 0; turn < 1000; ++turn) {
      core_.tick(at());
      for (const TaskStep& step : core_.take_steps()) {
        if (step.kind == kind) return step;
        core_.done(step, not_found("no"), at());
      }
      for (const auto& report : core_.take_reports(at())) message_ = report.status.message;
      now_ = std::max(now_, core_.next_deadline());
    }
    ADD_FAILURE() << "the step never came";
    return {};
  }
  // Returns how long a new task waits until its pull, which then ends with `result`.
  Duration pull(const Result<std::string>& result = unavailable("connection refused")) {
    const Instant begun = now_;
    restart();
    const TaskStep fetch = await(TaskStep::Kind::kFetch);
    core_.done(fetch, result, at());
    return now_ - begun;
  }

  TaskCore core_;
  AssignedTask task_;
  Instant now_{1'000'000'000};
  char letter_ = 'a';
  std::string message_;
};

TEST_F(PullBackoffTest, TheDelayDoublesUpToAMinuteAndTheTaskSaysWhy) {
  for (const int delay : {0, 2, 4, 8, 16, 32, 60, 60}) EXPECT_EQ(pull(), seconds(delay));
  EXPECT_EQ(message_, "waiting to retry the pull: connection refused");
}

TEST_F(PullBackoffTest, ANewRevisionAndNewCredentialsPullImmediately) {
  pull();
  ++task_.task.revision;
  EXPECT_EQ(pull(), seconds(0));
  task_.registry_credentials = manager::RegistryCredentials{"docker.io", "user", "password", ""};
  EXPECT_EQ(pull(), seconds(0));
  EXPECT_EQ(pull(), seconds(2));
}

TEST_F(PullBackoffTest, AnImageThatIsLoadedDuringTheDelayIsUsed) {
  for (int failures = 0; failures < 5; ++failures) pull();
  const Instant begun = now_;
  restart();
  const TaskStep find = await(TaskStep::Kind::kFind);
  core_.done(find, std::string(), at());
  await(TaskStep::Kind::kMake);
  EXPECT_LE(now_ - begun, ImageFetches::kFindAgain);
}

TEST_F(PullBackoffTest, APinnedImageIsPulledByItsDigest) {
  task_.spec.image_digest = "sha256:abc";
  restart();
  EXPECT_EQ(await(TaskStep::Kind::kFetch).subject, "web:1@sha256:abc");
}

}  // namespace
}  // namespace shoal::worker
