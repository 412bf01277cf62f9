// Partitions that are not two clean halves.
#include <gtest/gtest.h>

#include "tests/sim/gossip/world.h"

namespace shoal::gossip::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint32_t kNodes = 25;

// Each half hears of the other by one node that is in both.
void bridge(World& world) {
  for (uint32_t a = 1; a < kNodes; ++a) {
    for (uint32_t b = 1; b < kNodes; ++b) {
      if (a % 2 != b % 2) world.net().block(a, b, world.now());
    }
  }
}

TEST(Partition, OfHalvesWithANodeInBothHealsAtOnceAndFailsNobody) {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    World world(seed, kNodes, lan_model());
    const auto settled = [&world] { return world.truth().settled(); };
    for (uint32_t node = 0; node < kNodes; ++node) world.join(node, 0);
    ASSERT_TRUE(world.run_until(settled, seconds(20), milliseconds(10)))
        << world.truth().difference();
    world.run_for(seconds(10));
    bridge(world);
    for (uint32_t i = 0; i < 120; ++i) {
      const auto node = static_cast<uint32_t>(world.rng().below(kNodes));
      world.put(node, 0, i % 4);
      world.run_for(milliseconds(500));
    }
    world.net().heal(world.now());
    EXPECT_TRUE(world.run_until(settled, seconds(1), milliseconds(10)))
        << "seed " << seed << ": " << world.truth().difference();
    EXPECT_EQ(world.truth().counts().false_failures, 0U)
        << "seed " << seed << ": " << world.truth().first_false();
    EXPECT_EQ(world.truth().violation(), "");
  }
}

// Cuts the packets from the first `size` nodes to the others, and if `both_ways` also those back.
void cut_off_first(World& world, uint32_t size, bool both_ways) {
  for (uint32_t a = 0; a < size; ++a) {
    for (uint32_t b = size; b < kNodes; ++b) {
      world.net().block(a, b, world.now());
      if (both_ways) world.net().block(b, a, world.now());
    }
  }
}

TEST(Partition, ASideOfAnySizeFindsOutWhichMembersItHas) {
  for (const uint32_t size : {1U, 2U, 3U, 5U, 8U, 12U}) {
    for (const bool both_ways : {true, false}) {
      SCOPED_TRACE(testing::Message() << "size " << size << ", both ways " << both_ways);
      World world(size, kNodes, lan_model(), {.formed = true});
      world.run_for(seconds(2));
      cut_off_first(world, size, both_ways);
      world.run_for(seconds(both_ways ? 10 : 15));
      for (uint32_t a = 0; a < kNodes; ++a) {
        for (uint32_t b = 0; b < kNodes; ++b) {
          ASSERT_EQ(world.truth().holds_live(a, b), (a < size) == (b < size)) << a << " of " << b;
        }
      }
      world.net().heal(world.now());
      const auto settled = [&world] { return world.truth().settled(); };
      EXPECT_TRUE(world.run_until(settled, seconds(3), milliseconds(10)));
      EXPECT_EQ(world.truth().counts().false_failures, 0U) << world.truth().first_false();
    }
  }
}

}  // namespace
}  // namespace shoal::gossip::sim
