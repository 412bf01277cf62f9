#include "containers/lifecycle/restart.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST(Restart, IsAsThePolicySays) {
  const Ended failed{.exit_code = 1};
  const Ended well{.exit_code = 0};
  const Ended stopped{.exit_code = 143, .stopped = true};
  EXPECT_FALSE(restart_delay({RestartCondition::kNo}, failed));
  EXPECT_TRUE(restart_delay({RestartCondition::kOnFailure}, failed));
  EXPECT_FALSE(restart_delay({RestartCondition::kOnFailure}, well));
  for (const auto condition : {RestartCondition::kAlways, RestartCondition::kUnlessStopped}) {
    EXPECT_TRUE(restart_delay({condition}, well));
    EXPECT_FALSE(restart_delay({condition}, stopped));
  }
  EXPECT_TRUE(restart_delay({RestartCondition::kOnFailure, 3}, {.exit_code = 1, .restarts = 2}));
  EXPECT_FALSE(restart_delay({RestartCondition::kOnFailure, 3}, {.exit_code = 1, .restarts = 3}));
}

TEST(Restart, WhatKeepsEndingWaitsLonger) {
  const RestartPolicy always{RestartCondition::kAlways};
  const auto after = [&](Duration ran, Duration delay) {
    return *restart_delay(always, {.exit_code = 1, .ran = ran, .last_delay = delay});
  };
  EXPECT_EQ(after(seconds(1), {}), milliseconds(100));
  EXPECT_EQ(after(seconds(1), milliseconds(100)), milliseconds(200));
  EXPECT_EQ(after(seconds(1), seconds(50)), seconds(60));
  EXPECT_EQ(after(seconds(11), seconds(50)), milliseconds(100));
}

TEST(Restart, WithItsHostStartsWhatShallAlwaysRun) {
  EXPECT_TRUE(starts_with_host({RestartCondition::kAlways}, true));
  EXPECT_TRUE(starts_with_host({RestartCondition::kUnlessStopped}, false));
  EXPECT_FALSE(starts_with_host({RestartCondition::kUnlessStopped}, true));
  EXPECT_FALSE(starts_with_host({RestartCondition::kOnFailure}, false));
}

}  // namespace
}  // namespace shoal::worker
