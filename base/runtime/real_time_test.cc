#include "base/runtime/real_time.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <fstream>
#include <iterator>
#include <string>
#include <thread>

#include "base/runtime/strand.h"

namespace shoal {
namespace {

int policy() { return sched_getscheduler(0) & ~SCHED_RESET_ON_FORK; }

// Whether the system lets a thread have it, and it may do no harm: a process of the root group.
bool is_allowed() {
  std::ifstream file("/proc/self/cgroup");
  const std::string groups(std::istreambuf_iterator<char>(file), {});
  const bool in_root =
      groups.find("0::") == std::string::npos || groups.find("0::/\n") != std::string::npos;
  bool allowed = false;
  std::thread([&] {
    const sched_param lowest{.sched_priority = 1};
    allowed = sched_setscheduler(0, SCHED_RR, &lowest) == 0;
  }).join();
  return in_root && allowed;
}

// Whoever hangs is ended by the test's own limit.
void compute_until(const auto& done) {
  while (!done()) {
    // ThreadSanitizer delivers a signal only inside a call that it intercepts, such as this one.
    (void)std::chrono::steady_clock::now();
  }
}

TEST(RealTime, IsForWhoeverPausesAndNotForWhatItStarts) {
  Strand strand;
  strand.start("test", Strand::Turn::kFirst);
  if (strand.call(policy) != SCHED_RR) {
    ASSERT_FALSE(is_allowed());
    GTEST_SKIP() << "needs root, in the root group of processes";
  }
  strand.call([] { std::thread([] { EXPECT_EQ(policy(), SCHED_OTHER); }).join(); });
  for (int times = 0; times < 2; ++times) {
    strand.call([] { compute_until([] { return policy() == SCHED_OTHER; }); });
    while (strand.call(policy) != SCHED_RR) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));  // and so it pauses
    }
  }
  Strand other;
  other.start("other", Strand::Turn::kFirst);
  EXPECT_EQ(other.call(policy), SCHED_OTHER) << "one has it";
}

}  // namespace
}  // namespace shoal
