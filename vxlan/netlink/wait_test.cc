#include "vxlan/netlink/wait.h"

#include <gtest/gtest.h>

#include <thread>

namespace shoal::vxlan {
namespace {

using std::chrono::milliseconds;

TEST(WaitUntil, ASlowKernelDoesNotUseUpThePatience) {
  int polls = 0;
  const auto slow = [&]() -> Result<bool> {
    std::this_thread::sleep_for(milliseconds(20));
    return ++polls == 3;
  };
  EXPECT_TRUE(wait_until(slow, "never", milliseconds(10)).ok());
}

TEST(WaitUntil, ItGivesUpWhenThePausesExceedThePatience) {
  int polls = 0;
  const auto never = [&]() -> Result<bool> {
    ++polls;
    return false;
  };
  const Status waited = wait_until(never, "no carrier", milliseconds(10));
  ASSERT_FALSE(waited.ok());
  EXPECT_EQ(waited.error().code, ErrorClass::kUnavailable);
  EXPECT_EQ(waited.error().message, "no carrier");
  EXPECT_EQ(polls, 5);
}

}  // namespace
}  // namespace shoal::vxlan
