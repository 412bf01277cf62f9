#include "gossip/node/send_queue.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace shoal::gossip {
namespace {

using std::chrono::seconds;
using Kind = SendQueue::Kind;

constexpr Instant kQueuedAt{1'000'000'000};

SendQueue::Item item(Kind kind, uint8_t first, size_t size, Instant since = kQueuedAt) {
  Bytes bytes(size);
  bytes[0] = first;
  return {NetworkId(), std::make_shared<const Bytes>(std::move(bytes)), kind, since};
}

TEST(SendQueue, KeepsEachKindsOrderAndBound) {
  SendQueue queue(1000);
  for (uint8_t i = 0; i < 10; ++i) EXPECT_TRUE(queue.push(item(Kind::kOwn, i, 100)));
  for (uint8_t i = 0; i < 5; ++i) EXPECT_TRUE(queue.push(item(Kind::kRelayed, i, 100)));
  EXPECT_FALSE(queue.push(item(Kind::kOwn, 10, 250)));
  EXPECT_EQ(queue.bytes(), 950 + 500U) << "three of the oldest own ones made room";
  std::vector<uint8_t> own;
  std::vector<uint8_t> relayed;
  while (!queue.empty()) {
    for (const SendQueue::Item& taken : queue.take(150)) {
      (taken.kind == Kind::kOwn ? own : relayed).push_back(taken.encoded->front());
    }
  }
  EXPECT_EQ(own, (std::vector<uint8_t>{3, 4, 5, 6, 7, 8, 9, 10}));
  EXPECT_EQ(relayed, (std::vector<uint8_t>{0, 1, 2, 3, 4}));
  EXPECT_EQ(queue.bytes(), 0U);
  EXPECT_TRUE(queue.push(item(Kind::kOwn, 1, 5000))) << "one may be larger than the bound";
  EXPECT_EQ(queue.take(10).size(), 1U) << "and than a round";
}

// Rounds that hold a single event share just as well.
TEST(SendQueue, NeitherKindStarvesTheOther) {
  for (const size_t round : {100, 1000, 5000}) {
    SendQueue queue(2U << 20);
    for (int i = 0; i < 1000; ++i) queue.push(item(Kind::kOwn, 1, 900));
    for (int i = 0; i < 6000; ++i) queue.push(item(Kind::kRelayed, 2, 150));
    size_t own = 0;
    size_t relayed = 0;
    while (own + relayed < 400'000) {
      for (const SendQueue::Item& taken : queue.take(round)) {
        (taken.kind == Kind::kOwn ? own : relayed) += taken.encoded->size();
      }
    }
    EXPECT_NEAR(static_cast<double>(own) / static_cast<double>(relayed), 3, 0.1) << round;
  }
}

TEST(SendQueue, WhoHadNothingToSayHasNoClaimOnThePast) {
  SendQueue queue(1U << 20);
  for (int i = 0; i < 1000; ++i) queue.push(item(Kind::kOwn, 1, 100));
  queue.take(90'000);
  for (int i = 0; i < 1000; ++i) queue.push(item(Kind::kRelayed, 2, 100));
  const auto taken = queue.take(4000);
  EXPECT_EQ(std::count_if(taken.begin(), taken.end(),
                          [](const auto& one) { return one.kind == Kind::kRelayed; }),
            10);
}

TEST(SendQueue, KnowsWhoWaitsTheLongest) {
  SendQueue queue(1000);
  EXPECT_EQ(queue.oldest(), Instant::max());
  queue.push(item(Kind::kRelayed, 1, 10, kQueuedAt + seconds(1)));
  queue.push(item(Kind::kOwn, 1, 10, kQueuedAt + seconds(2)));
  EXPECT_EQ(queue.oldest(), kQueuedAt + seconds(1));
}

}  // namespace
}  // namespace shoal::gossip
