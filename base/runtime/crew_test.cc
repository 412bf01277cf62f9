#include "base/runtime/crew.h"

#include <gtest/gtest.h>
#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <latch>
#include <thread>

namespace shoal::worker {
namespace {

// While it exists, no thread can start, because no address space holds its stack.
class RefusedThreads {
 public:
  RefusedThreads() {
    pthread_getattr_default_np(&attributes_);
    pthread_attr_getstacksize(&attributes_, &usual_bytes_);
    set_stack(size_t{1} << 60U);
  }
  ~RefusedThreads() {
    set_stack(usual_bytes_);
    pthread_attr_destroy(&attributes_);
  }

 private:
  void set_stack(size_t bytes) {
    pthread_attr_setstacksize(&attributes_, bytes);
    EXPECT_EQ(pthread_setattr_default_np(&attributes_), 0);
  }

  pthread_attr_t attributes_{};
  size_t usual_bytes_ = 0;
};

TEST(Crew, JobsWaitUntilTheHostGrantsThreads) {
  std::latch all(3);
  Crew crew(10);
  {
    const RefusedThreads refused;
    for (int i = 0; i < 3; ++i) EXPECT_TRUE(crew.post([&] { all.arrive_and_wait(); }));
  }
  all.wait();
}

TEST(Crew, AStopRunsTheJobsThatGotNoThread) {
  bool ran = false;
  Crew crew(10);
  const RefusedThreads refused;
  crew.post([&] { ran = true; });
  crew.stop();
  EXPECT_TRUE(ran);
}

TEST(Crew, JobsRunSideBySide) {
  Crew crew(10);
  std::latch all(10);
  // None of them ends before all have begun.
  for (int i = 0; i < 10; ++i) crew.post([&] { all.arrive_and_wait(); });
  all.wait();
}

TEST(Crew, NoMoreThanItsMostRunAtATime) {
  std::atomic<int> now{0};
  std::atomic<int> most{0};
  Crew crew(3);
  for (int i = 0; i < 50; ++i) {
    crew.post([&] {
      most = std::max<int>(most, ++now);
      std::this_thread::yield();
      --now;
    });
  }
  crew.stop();
  EXPECT_LE(most, 3);
}

TEST(Crew, ATrickleOfJobsLetsTheThreadsOfABurstEnd) {
  static std::atomic<int> alive{0};
  struct Counted {
    Counted() { ++alive; }
    ~Counted() { --alive; }
  };
  constexpr int kBurst = 10;
  constexpr int kEnough = 3;
  std::latch all(kBurst + 1);
  Crew crew(kBurst, std::chrono::milliseconds(200));
  for (int i = 0; i < kBurst; ++i) {
    crew.post([&] {
      thread_local const Counted counted;
      all.arrive_and_wait();
    });
  }
  all.arrive_and_wait();
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (alive > kEnough && std::chrono::steady_clock::now() < deadline) {
    const auto done = std::make_shared<std::promise<void>>();
    crew.post([done] { done->set_value(); });
    done->get_future().wait();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  EXPECT_LE(alive, kEnough);
}

TEST(Crew, WhatIsForLaterComesInItsOrder) {
  Crew crew(10);
  std::atomic<int> last{0};
  std::latch both(2);
  crew.after(std::chrono::milliseconds(60), [&] {
    last = 2;
    both.count_down();
  });
  crew.after(std::chrono::milliseconds(10), [&] {
    last = 1;
    both.count_down();
  });
  both.wait();
  EXPECT_EQ(last, 2);
}

TEST(Crew, ItsEndLeavesNobodyWithoutAnAnswer) {
  Crew crew(10);
  std::atomic<int> ran{0};
  for (int i = 0; i < 200; ++i) crew.post([&] { ++ran; });
  crew.after(std::chrono::hours(1), [&] { ++ran; });
  crew.stop();
  EXPECT_EQ(ran, 201);
  EXPECT_FALSE(crew.post([] {}));
  EXPECT_FALSE(crew.after({}, [] {}));
}

}  // namespace
}  // namespace shoal::worker
