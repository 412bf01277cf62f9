#include "worker/tasks/pause_detector.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

class PauseDetectorTest : public testing::Test {
 protected:
  static constexpr Duration kHeartbeat = std::chrono::seconds(5);

  void pass(Duration time) {
    now_ = now_ + time;
    wall_ = wall_ + time;
    detector_.tick(now_, wall_);
  }

  Instant now_;
  WallTime wall_;
  PauseDetector detector_{now_, wall_};
};

TEST_F(PauseDetectorTest, OnlyASessionThatBeganAfterThePauseEndsTheDoubt) {
  const Instant before = now_;
  pass(kHeartbeat * 2);
  detector_.assigned(before, kHeartbeat);
  EXPECT_TRUE(detector_.in_doubt());
  detector_.assigned(now_, kHeartbeat);
  EXPECT_FALSE(detector_.in_doubt());
  EXPECT_EQ(detector_.pauses(), 1U);
}

TEST_F(PauseDetectorTest, ATickMayBeLateByOneHeartbeatPeriod) {
  for (const Duration period : {kHeartbeat, kHeartbeat / 5}) {
    detector_.assigned(now_, period);
    pass(detector_.next_deadline() - now_ + period);
    EXPECT_FALSE(detector_.in_doubt());
    pass(period * 2);
    EXPECT_TRUE(detector_.in_doubt());
  }
}

TEST_F(PauseDetectorTest, ASuspendedHostIsPausedButAClockThatIsSetBackIsNot) {
  detector_.tick(now_, wall_ + std::chrono::hours(-1));
  EXPECT_FALSE(detector_.in_doubt());
  detector_.tick(now_, wall_);
  EXPECT_TRUE(detector_.in_doubt());
}

}  // namespace
}  // namespace shoal::worker
