#include "gossip/swim/swim_fixture.h"

namespace shoal::gossip {
namespace {

// Member "a" answers every ping after a delay, and no connection to it succeeds in time.
struct DistantMemberTest : SwimTest {
  void run_with_round_trip(Duration round_trip, Duration duration) {
    for (const Instant end = now + duration; now < end;) {
      pass(std::chrono::milliseconds(10));
      for (const auto& [to, ping] : sent<Ping>()) acks.emplace_back(now + round_trip, ping.number);
      for (; !acks.empty() && acks.front().first <= now; acks.pop_front()) {
        swim.measure_ack(node("a"), {acks.front().second}, now);
        swim.receive_ack(node("a"), {acks.front().second});
        swim.hear({node("a"), incarnation, address(2)}, address(2), now);
      }
      // The member refutes a suspicion with its next packet.
      if (state("a") == MemberState::kSuspect) ++incarnation;
    }
  }

  std::deque<std::pair<Instant, uint32_t>> acks;
  uint64_t incarnation = 10;
};

TEST_F(DistantMemberTest, IsNotSuspectedOnceItsDistanceIsKnownButStillFailsWhenItIsSilent) {
  meet("a", 2);
  run_with_round_trip(std::chrono::seconds(1), std::chrono::seconds(5));
  const auto suspicions = swim.counts().suspicions;
  run_with_round_trip(std::chrono::seconds(1), std::chrono::seconds(30));
  EXPECT_EQ(swim.counts().suspicions, suspicions);
  EXPECT_EQ(swim.counts().failures, 0U);
  pass(std::chrono::seconds(8));
  EXPECT_EQ(state("a"), MemberState::kFailed);
}

TEST(RoundTrips, ForgetsADistanceAfterAFastAckAndIgnoresAStall) {
  const Duration covered = std::chrono::milliseconds(150);
  const Duration second = std::chrono::seconds(1);
  RoundTrips trips;
  trips.sent(node("a"), 1, kStart);
  trips.acked(node("a"), 1, kStart + second, covered, kStart + covered);
  EXPECT_EQ(trips.of(node("a")), Duration::zero());
  trips.sent(node("a"), 2, kStart);
  trips.acked(node("b"), 2, kStart + second, covered, Instant());
  EXPECT_EQ(trips.of(node("b")), Duration::zero());
  trips.acked(node("a"), 2, kStart + second, covered, Instant());
  EXPECT_EQ(trips.of(node("a")), second);
  trips.sent(node("a"), 3, kStart);
  trips.acked(node("a"), 3, kStart + covered, covered, Instant());
  EXPECT_EQ(trips.of(node("a")), Duration::zero());
}

}  // namespace
}  // namespace shoal::gossip
