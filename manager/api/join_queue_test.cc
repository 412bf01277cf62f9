#include "manager/api/join_queue.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

TEST(JoinQueueTest, EveryStartedJoinEndsInTimeWhenTheLeaderIsSlow) {
  constexpr Duration kBetweenJoins = std::chrono::milliseconds(20);
  constexpr Duration kServiceTime = std::chrono::milliseconds(500);
  constexpr Duration kTimeout = std::chrono::seconds(10);
  JoinQueue queue;
  Instant now;
  std::deque<Instant> ends;
  size_t started = 0, refused = 0, too_late = 0;
  for (int i = 0; i < 3000; ++i, now = now + kBetweenJoins) {
    while (!ends.empty() && ends.front() <= now) {
      ends.pop_front();
      queue.finished(now);
    }
    const auto start = [&, deadline = now + kTimeout] {
      ++started;
      if (ends.emplace_back(now + kServiceTime) > deadline) ++too_late;
    };
    queue.add({start, [&refused] { ++refused; }}, kTimeout, now);
    ASSERT_LE(ends.size(), JoinQueue::kMaxRunning);
  }
  EXPECT_EQ(too_late, 0U);
  EXPECT_GT(started, 900U) << "the leader can serve 16 joins per second";
  EXPECT_GT(refused, 1700U);
}

TEST(JoinQueueTest, JoinsThatFailImmediatelyEmptyTheQueue) {
  JoinQueue queue;
  const Instant now;
  const auto refuse = [] { ADD_FAILURE() << "no join has waited"; };
  for (size_t i = 0; i < JoinQueue::kMaxRunning; ++i) {
    queue.add({[] {}, refuse}, std::chrono::seconds(10), now);
  }
  size_t failed = 0;
  const auto fail = [&] {
    ++failed;
    queue.finished(now);
  };
  for (int i = 0; i < 100; ++i) queue.add({fail, refuse}, std::chrono::seconds(10), now);
  EXPECT_EQ(failed, 0U);
  queue.finished(now);
  EXPECT_EQ(failed, 100U);
}

}  // namespace
}  // namespace shoal::manager
