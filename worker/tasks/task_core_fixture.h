// A test fixture: a TaskCore whose steps the test answers.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "worker/tasks/task_core.h"

namespace shoal::worker::task_core_test {

using manager::TaskState;
using testing::ElementsAre;
using Kind = TaskStep::Kind;
using State = TaskContainer::State;
using Health = TaskContainer::Health;

inline TaskId id_of(char letter) { return TaskId(std::string(kIdLength, letter)); }

inline AssignedTask task(char letter, TaskState known = TaskState::kAssigned) {
  AssignedTask out;
  out.task.id = id_of(letter);
  out.task.status.state = known;
  out.spec.image = "web:1";
  return out;
}

// Does what the core wants in no time, but what a test takes in its own hands.
class TaskCoreTest : public testing::Test {
 protected:
  TaskCore::Moment at() const { return {now_, {now_.nanoseconds + 1'000}}; }

  void assign(std::vector<AssignedTask> tasks, bool complete = true) {
    Assignments news;
    news.complete = complete;
    news.tasks = std::move(tasks);
    core_.assign(news, at());
  }
  void look(const TaskCore::Found& found = {}) {
    EXPECT_THAT(core_.take_steps(), ElementsAre(TaskStep{}));
    core_.looked(found, at());
  }
  TaskStep take(Kind kind) {
    const std::vector<TaskStep> steps = core_.take_steps();
    EXPECT_EQ(steps.size(), 1U);
    if (steps.empty()) return {};
    EXPECT_EQ(steps[0].kind, kind);
    return steps[0];
  }
  void change(char letter, State state, Health health = Health::kUnchecked, int32_t code = 0) {
    core_.changed(id_of(letter), {std::string(1, letter), state, health, code, ++number_}, at());
  }
  // What is told until all is known.
  std::vector<manager::TaskReport> told() {
    now_ = now_ + TaskCore::kTellDelay;
    return core_.take_reports(at());
  }
  TaskState state() {
    const auto reports = told();
    return reports.size() == 1 ? reports[0].status.state : TaskState::kNew;
  }
  // A task that runs.
  void run(char letter, Health health = Health::kUnchecked) {
    assign({task(letter)});
    look();
    core_.done(take(Kind::kFetch), {""}, at());
    core_.done(take(Kind::kMake), {std::string(1, letter)}, at());
    const TaskStep start = take(Kind::kStart);
    change(letter, State::kRuns, health);
    core_.done(start, {""}, at());
  }

  TaskCore core_;
  Instant now_{1'000'000'000};
  uint64_t number_ = 0;
};

}  // namespace shoal::worker::task_core_test
