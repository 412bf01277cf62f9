// A timed wait must not depend on the wall clock, or it lasts an hour longer after the clock was
// set back by an hour. libstdc++ converts the deadline to that clock unless ShoalToolchain.cmake
// tells it that the C library can wait on the monotonic one. The linker routes each reading of the
// wall clock through the hook below.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <shared_mutex>
#include <thread>

namespace {
std::atomic<int> wall_clock_reads = 0;
}  // namespace

using WallClockTime = std::chrono::system_clock::time_point;
WallClockTime real_wall_clock() asm("__real__ZNSt6chrono3_V212system_clock3nowEv");
WallClockTime counted_wall_clock() asm("__wrap__ZNSt6chrono3_V212system_clock3nowEv");
WallClockTime counted_wall_clock() {
  ++wall_clock_reads;
  return real_wall_clock();
}

namespace shoal {
namespace {

constexpr std::chrono::milliseconds kWait{1};

// `wait` runs on another thread, so that it can wait for a lock that the test holds.
template <typename Wait>
int wall_clock_reads_of(Wait wait) {
  const int before = wall_clock_reads;
  std::thread(wait).join();
  return wall_clock_reads - before;
}

TEST(TimedWaits, TheHookSeesTheWallClock) {
  EXPECT_EQ(wall_clock_reads_of([] { (void)std::chrono::system_clock::now(); }), 1);
}

TEST(TimedWaits, ConditionVariablesIgnoreTheWallClock) {
  std::mutex mutex;
  std::condition_variable plain;
  std::condition_variable_any any;
  const auto wait = [&] {
    std::unique_lock lock(mutex);
    plain.wait_for(lock, kWait, [] { return false; });
    any.wait_for(lock, kWait, [] { return false; });
  };
  EXPECT_EQ(wall_clock_reads_of(wait), 0);
}

TEST(TimedWaits, FuturesIgnoreTheWallClock) {
  std::promise<void> promise;
  EXPECT_EQ(wall_clock_reads_of([&] { (void)promise.get_future().wait_for(kWait); }), 0);
}

TEST(TimedWaits, SharedMutexesIgnoreTheWallClock) {
  std::shared_timed_mutex mutex;
  const std::scoped_lock held(mutex);
  EXPECT_EQ(wall_clock_reads_of([&] { EXPECT_FALSE(mutex.try_lock_shared_for(kWait)); }), 0);
}

#ifndef SHOAL_THREAD_SANITIZER
TEST(TimedWaits, MutexesIgnoreTheWallClock) {
  std::timed_mutex mutex;
  const std::scoped_lock held(mutex);
  EXPECT_EQ(wall_clock_reads_of([&] { EXPECT_FALSE(mutex.try_lock_for(kWait)); }), 0);
}
#endif

}  // namespace
}  // namespace shoal
