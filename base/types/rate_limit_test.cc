#include "base/types/rate_limit.h"

#include <gtest/gtest.h>

namespace shoal {
namespace {

TEST(RateLimit, ABurstAndThenTheRate) {
  RateLimit limit(10, 3);
  Instant now{1'000'000'000};
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(limit.allow(now));
  EXPECT_FALSE(limit.allow(now));
  now = now + std::chrono::milliseconds(100);
  EXPECT_TRUE(limit.allow(now));
  EXPECT_FALSE(limit.allow(now));
  now = now + std::chrono::hours(1);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(limit.allow(now));
  EXPECT_FALSE(limit.allow(now)) << "never more than the burst";
}

TEST(RateLimit, LetsABurstGoAndThenKeepsTheRate) {
  RateLimit bucket(1000, 500);
  Instant now = Instant() + std::chrono::seconds(1);
  EXPECT_EQ(bucket.reserve(now, 500), Duration::zero());
  EXPECT_EQ(bucket.reserve(now, 250), std::chrono::milliseconds(250));
  now = now + std::chrono::milliseconds(250);
  EXPECT_EQ(bucket.reserve(now, 100), std::chrono::milliseconds(100));
  now = now + std::chrono::hours(1);
  EXPECT_EQ(bucket.reserve(now, 500), Duration::zero()) << "no more than a burst is saved up";
  EXPECT_EQ(bucket.reserve(now, 1), std::chrono::milliseconds(1));
}

TEST(RateLimit, GivesTheRateAndTheBurstAndIsReadyWhenItSays) {
  RateLimit bucket(1000, 50);
  constexpr Instant kBegin{1'000'000'000};
  Instant now = kBegin;
  double taken = 0;
  for (; now < kBegin + std::chrono::seconds(10);
       now = std::max(now + std::chrono::milliseconds(1), bucket.ready())) {
    bucket.refill(now);
    ASSERT_FALSE(bucket.empty());
    for (; !bucket.empty(); taken += 7) bucket.take(7);
  }
  EXPECT_NEAR(taken, 10'050, 20);
}

}  // namespace
}  // namespace shoal
