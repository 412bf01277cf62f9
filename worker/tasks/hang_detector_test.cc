#include "worker/tasks/hang_detector.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

class HangDetectorTest : public testing::Test {
 protected:
  using Seconds = std::chrono::seconds;
  static constexpr Seconds kIdle{30};

  // Runs the detector. No probe is answered, and each echo takes `echo_time`.
  void pass(Duration time, Duration echo_time = {}) {
    const Instant end = now_ + time;
    while (detector_.next_deadline() <= end) {
      now_ = std::max(now_, detector_.next_deadline());
      if (detector_.tick(now_) == HangDetector::Action::kProbe) {
        ++probes_;
        continue;
      }
      now_ = now_ + echo_time;
      detector_.echoed(now_);
    }
    now_ = std::max(now_, end);
  }
  void answer(ProbeAnswer answer = ProbeAnswer::kAnswered) { detector_.answered(answer, now_); }
  void begin_probe() { pass(detector_.next_deadline() - now_); }

  Instant now_{1'000'000'000'000};
  HangDetector detector_{{kIdle, 10}, now_};
  int probes_ = 0;
};

TEST_F(HangDetectorTest, AnIdleNodeWakesOncePerIntervalAndShortOperationsCauseNoProbe) {
  begin_probe();
  answer();
  const Instant next = now_ + kIdle;
  EXPECT_EQ(detector_.next_deadline(), next);
  pass(Seconds(10));
  detector_.set_busy(true, now_);
  pass(Seconds(1));
  detector_.set_busy(false, now_);
  EXPECT_EQ(detector_.next_deadline(), next);
  EXPECT_EQ(probes_, 1);
}

TEST_F(HangDetectorTest, ALongOperationFindsAHangWithOneProbe) {
  pass(Seconds(5));
  detector_.set_busy(true, now_);
  pass(Seconds(11));
  EXPECT_FALSE(detector_.is_hung());
  pass(Seconds(1));
  EXPECT_TRUE(detector_.is_hung());
  EXPECT_EQ(detector_.next_deadline(), Instant::max());
  EXPECT_EQ(probes_, 1);
}

TEST_F(HangDetectorTest, OnlyAPromptAnswerEndsAHang) {
  pass(Seconds(60));
  answer();
  EXPECT_TRUE(detector_.is_hung());
  pass(HangDetector::kProbeDelay);
  EXPECT_EQ(probes_, 2);
  answer();
  EXPECT_FALSE(detector_.is_hung());
}

TEST_F(HangDetectorTest, AStarvedDaemonReportsNoHang) {
  pass(Seconds(600), Seconds(3));
  EXPECT_FALSE(detector_.is_hung());
  pass(Seconds(11));
  EXPECT_TRUE(detector_.is_hung());
}

TEST_F(HangDetectorTest, APartThatCompletesOtherWorkDoesNotHang) {
  begin_probe();
  for (int i = 0; i < 10; ++i) {
    pass(Seconds(8));
    detector_.progressed();
  }
  EXPECT_FALSE(detector_.is_hung());
}

TEST_F(HangDetectorTest, ProbesThatKeepFailingAreAHang) {
  begin_probe();
  for (int i = 0; i < 5; ++i) {
    EXPECT_FALSE(detector_.is_hung());
    answer(ProbeAnswer::kFailed);
    pass(HangDetector::kProbeDelay);
  }
  EXPECT_TRUE(detector_.is_hung());
}

TEST_F(HangDetectorTest, AnAbsentPartIsMissingOnlyAfterATaskFailedAndUntilItIsBack) {
  begin_probe();
  answer(ProbeAnswer::kAbsent);
  EXPECT_FALSE(detector_.is_missing());
  EXPECT_EQ(detector_.next_deadline(), now_ + kIdle);
  detector_.task_failed();
  for (const ProbeAnswer each :
       {ProbeAnswer::kAbsent, ProbeAnswer::kAbsent, ProbeAnswer::kAnswered}) {
    EXPECT_EQ(detector_.next_deadline(), now_ + HangDetector::kProbeDelay);
    begin_probe();
    answer(each);
    EXPECT_EQ(detector_.is_missing(), each == ProbeAnswer::kAbsent);
  }
  EXPECT_EQ(detector_.next_deadline(), now_ + kIdle);
}

TEST_F(HangDetectorTest, AnAbsentPartIsMissingOnANodeWithTasks) {
  detector_.set_has_tasks(true);
  for (const ProbeAnswer each : {ProbeAnswer::kAbsent, ProbeAnswer::kAnswered}) {
    begin_probe();
    answer(each);
    EXPECT_EQ(detector_.is_missing(), each == ProbeAnswer::kAbsent);
  }
}

}  // namespace
}  // namespace shoal::worker
