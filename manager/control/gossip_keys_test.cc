#include "manager/control/gossip_keys.h"

#include <algorithm>

#include "manager/control/commands.h"
#include "manager/store/store_fixture.h"

namespace shoal::manager::control {
namespace {

class GossipKeysTest : public StoreTest {
 protected:
  const std::vector<GossipKey>& keys() const { return store_.cluster()->gossip_keys.keys; }
  bool exposed() const { return has_exposed_gossip_key(*store_.cluster()); }
  void remove(const char* name) {
    ASSERT_TRUE(run(RemoveNode{id_of<NodeId>(name), true}).answer.ok());
  }
  void rotate() {
    const uint64_t newest = keys().back().id;
    const Result<Command> command = rotate_gossip_key(store_, {now_, rng_});
    ASSERT_TRUE(command.ok());
    ASSERT_TRUE(run(command->operation).answer.ok());
    EXPECT_GT(keys().back().id, newest) << "version 0.1.0 continues after the highest id";
    EXPECT_EQ(keys().back().id % 65536, (newest + 1) % 65536) << "packets carry these bits";
  }

  SeededRng rng_{1};
};

TEST_F(GossipKeysTest, ThreeRotationsAfterTheLastRemovalReplaceEveryKey) {
  EXPECT_FALSE(exposed());
  remove("h2");
  rotate();
  rotate();
  remove("h3");
  const std::vector<GossipKey> known = keys();
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(exposed());
    rotate();
  }
  EXPECT_FALSE(exposed());
  EXPECT_EQ(std::ranges::find_first_of(keys(), known), keys().end());
  rotate();
  EXPECT_FALSE(exposed());
}

TEST_F(GossipKeysTest, AKeyThatWasGeneratedBeforeTheRemovalDoesNotCount) {
  const Result<Command> early = rotate_gossip_key(store_, {now_, rng_});
  remove("h2");
  ASSERT_TRUE(run(early->operation).answer.ok());
  rotate();
  rotate();
  EXPECT_TRUE(exposed());
}

TEST(GossipKeyPacer, WaitsForAllNodesAndThenForPacketsInFlight) {
  GossipKeyPacer pacer;
  Instant now{};
  EXPECT_FALSE(pacer.may_rotate(true, now));
  now = now + GossipKeyPacer::kSettleTime;
  EXPECT_FALSE(pacer.may_rotate(false, now));
  EXPECT_FALSE(pacer.is_delayed(now));
  now = now + GossipKeyPacer::kWarnAfter;
  EXPECT_TRUE(pacer.is_delayed(now));
  EXPECT_FALSE(pacer.may_rotate(true, now));
  now = now + GossipKeyPacer::kSettleTime;
  EXPECT_TRUE(pacer.may_rotate(true, now));
  EXPECT_FALSE(pacer.is_delayed(now));
  EXPECT_FALSE(pacer.may_rotate(true, now)) << "each rotation has its own wait";
}

TEST(GossipKeyPacer, GivesUpOnANodeOnlyOnce) {
  GossipKeyPacer pacer;
  EXPECT_FALSE(pacer.may_rotate(false, Instant{}));
  const Instant late = Instant{} + GossipKeyPacer::kMaxWait;
  EXPECT_TRUE(pacer.may_rotate(false, late));
  EXPECT_TRUE(pacer.may_rotate(false, late + std::chrono::seconds(2)));
}

}  // namespace
}  // namespace shoal::manager::control
