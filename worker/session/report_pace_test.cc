#include "worker/session/report_pace.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using manager::TaskState;

class ReportPaceTest : public testing::Test {
 protected:
  // Returns how many reports leave immediately.
  size_t report(size_t nodes, const char* task, TaskState state = TaskState::kRunning) {
    pace_.add({manager::TaskReport{manager::TaskId(task), {.state = state}}});
    return pace_.take(nodes, Instant()).size();
  }

  ReportPace pace_;
};

TEST_F(ReportPaceTest, ASmallClusterNeverWaits) {
  EXPECT_EQ(report(32, "a"), 1U);
  EXPECT_EQ(report(32, "b"), 1U);
}

TEST_F(ReportPaceTest, TheNewestReportsLeaveTogetherWhenTheLeaderAnswers) {
  EXPECT_EQ(report(200, "a"), 1U);
  EXPECT_EQ(report(200, "b"), 0U);
  EXPECT_EQ(report(200, "c"), 0U);
  EXPECT_EQ(report(200, "c", TaskState::kFailed), 0U);
  pace_.answered();
  const std::vector<manager::TaskReport> sent = pace_.take(200, Instant());
  ASSERT_EQ(sent.size(), 2U);
  EXPECT_EQ(sent.back().status.state, TaskState::kFailed);
  EXPECT_EQ(pace_.next_deadline(), Instant::max());
}

TEST_F(ReportPaceTest, TheWaitForAnAnswerEnds) {
  report(5000, "a");
  report(5000, "b");
  EXPECT_EQ(pace_.next_deadline(), Instant() + ReportPace::kMaxWait);
  EXPECT_EQ(pace_.take(5000, pace_.next_deadline()).size(), 1U);
}

}  // namespace
}  // namespace shoal::worker
