// SHOAL_SEEDS=FIRST-LAST selects other seeds. A failure prints its seed and its trace.
#include "tests/sim/lifecycle/simulation.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace shoal::worker::lifecycle {
namespace {

TEST(LifecycleSimulation, NothingIsLeakedOrRunTwice) {
  uint64_t first = 1;
  uint64_t last = 5000;
  if (const char* const seeds = std::getenv("SHOAL_SEEDS")) {
    char* rest = nullptr;
    first = std::strtoull(seeds, &rest, 10);
    last = *rest == '-' ? std::strtoull(rest + 1, nullptr, 10) : first;
  }
  for (uint64_t seed = first; seed <= last; ++seed) {
    const std::string violation = simulate(seed).violation;
    ASSERT_TRUE(violation.empty()) << simulate(seed, true).trace << "seed " << seed << ": "
                                   << violation << "\nreplay with SHOAL_SEEDS=" << seed;
  }
}

TEST(LifecycleSimulation, ASeedAlwaysGivesTheSameRun) {
  int programs = 0;
  int crashes = 0;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    const SimulationResult result = simulate(seed, true);
    EXPECT_EQ(result.trace, simulate(seed, true).trace) << "seed " << seed;
    programs += result.programs_started;
    crashes += result.crashes;
  }
  EXPECT_GT(programs, 100);
  EXPECT_GT(crashes, 10);
}

}  // namespace
}  // namespace shoal::worker::lifecycle
