#include "worker/service/peer_outages.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

TEST(PeerOutages, OnlyOutagesInQuickSuccessionCountAndTheyExpire) {
  const auto at = [](int second) { return Instant() + std::chrono::seconds(second); };
  const NodeId peer(std::string(kIdLength, 'p'));
  PeerOutages outages;
  for (const int second : {0, 100, 200, 300}) outages.ended(peer, at(second));
  EXPECT_TRUE(outages.flapping(at(300)).empty());
  outages.ended(peer, at(315));
  EXPECT_EQ(outages.flapping(at(614)).at(peer), std::chrono::seconds(299));
  EXPECT_TRUE(outages.flapping(at(615)).empty());
  outages.forget(peer);
  EXPECT_TRUE(outages.flapping(at(315)).empty());
}

}  // namespace
}  // namespace shoal::worker
