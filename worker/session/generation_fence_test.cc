#include "worker/session/generation_fence.h"

#include <gtest/gtest.h>

#include "model/node_removal.h"

namespace shoal::worker {
namespace {

std::vector<HostPort> former_managers() {
  return {HostPort::parse("192.0.2.1:2377").value(), HostPort::parse("[2001:db8::2]:2377").value()};
}

TEST(GenerationFence, ANodeAdvancesOnlyAfterItHasWaitedForItsOwnManagers) {
  GenerationFence fence({}, Instant{});
  fence.on_registered(0, former_managers());
  EXPECT_EQ(fence.next_deadline(), Instant::max());
  const Instant lost = Instant{} + std::chrono::hours(1);
  fence.on_lost(lost);
  fence.on_lost(lost + std::chrono::seconds(1));
  EXPECT_FALSE(fence.tick(lost + GenerationFence::kPatience - Duration(1)));
  EXPECT_FALSE(fence.may_advance());
  EXPECT_TRUE(fence.tick(lost + GenerationFence::kPatience));
  EXPECT_FALSE(fence.tick(lost + GenerationFence::kPatience));
  EXPECT_TRUE(fence.may_advance());
  fence.on_registered(7, former_managers());
  EXPECT_FALSE(fence.may_advance());
  EXPECT_EQ(fence.record(), (GenerationFence::Record{7, former_managers()}));
}

TEST(GenerationFence, OnlyALeaderThatTheNodeWouldFollowCanRemoveIt) {
  const auto removal_in = [](uint64_t generation) {
    manager::Cluster cluster;
    cluster.generation = generation;
    return manager::node_removed_error(NodeId(), cluster);
  };
  GenerationFence fence({7, {}}, Instant{});
  EXPECT_TRUE(fence.confirms_removal(removal_in(7)));
  EXPECT_FALSE(fence.confirms_removal(permission_denied(removal_in(7).message)));
  EXPECT_FALSE(fence.confirms_removal(removal_in(8)));
  fence.tick(Instant{} + GenerationFence::kPatience);
  EXPECT_TRUE(fence.confirms_removal(removal_in(8)));
  EXPECT_FALSE(fence.confirms_removal(removal_in(6)));
  EXPECT_TRUE(GenerationFence({}, Instant{}).confirms_removal(removal_in(6)));
}

TEST(GenerationFence, ANodeNeverGoesBack) {
  GenerationFence fence({7, {}}, Instant{});
  fence.advance(3, former_managers());
  EXPECT_EQ(fence.record(), (GenerationFence::Record{7, {}}));
}

TEST(GenerationFence, ADamagedRecordIsEmpty) {
  const GenerationFence::Record record{1'700'000'000'000, former_managers()};
  const std::string text = encode_generation(record);
  EXPECT_EQ(decode_generation(text), record);
  for (size_t i = 0; i < text.size(); ++i) {
    std::string flipped = text;
    flipped[i] = static_cast<char>(flipped[i] ^ 1);
    EXPECT_EQ(decode_generation(flipped), GenerationFence::Record());
    EXPECT_EQ(decode_generation(text.substr(0, i)), GenerationFence::Record());
  }
}

}  // namespace
}  // namespace shoal::worker
