#include "gossip/swim/roll_call.h"

#include "gossip/swim/swim_fixture.h"

namespace shoal::gossip {
namespace {

// This node and "a" are cut off from the others.
struct RollCallTest : SwimTest {
  RollCallTest() {
    meet_all("abcdefghijklmnopqrst");
    answering = {"a"};
    helpers_say = Reach::kUnknown;
  }

  // These members send packets all the time, whether or not they answer.
  void pass_hearing(const std::string& names, Duration duration) {
    for (const Instant end = now + duration; now < end; pass(milliseconds(500))) meet_all(names);
  }
};

TEST_F(RollCallTest, ASideOfTwoMarksTheOthersFailedAndSpreadsNoVerdict) {
  pass_hearing("a", seconds(5));
  EXPECT_EQ(swim.counts().failures, 0U);
  pass_hearing("a", seconds(3));
  EXPECT_EQ(swim.live_count(), 1U);
  EXPECT_EQ(state("a"), MemberState::kAlive);
  EXPECT_EQ(swim.counts().isolations, 0U);
  for (const auto& [to, claim] : sent<Claim>()) EXPECT_NE(claim.kind, ClaimKind::kFailed);
}

TEST_F(RollCallTest, AMemberThatIsHeardStaysAlive) {
  pass_hearing("ab", seconds(8));
  EXPECT_NE(state("b"), MemberState::kFailed);
  EXPECT_EQ(swim.live_count(), 2U);
}

TEST_F(RollCallTest, AMemberThatARelayFindsStalledStaysAlive) {
  helpers_say = Reach::kStalled;
  pass_hearing("a", seconds(30));
  EXPECT_EQ(swim.counts().failures, 0U);
}

TEST_F(RollCallTest, AStallOfThisNodeCountsAgainstNoMember) {
  pass_hearing("a", seconds(3));
  now = now + seconds(30);
  swim.resume(seconds(30), now);
  pass_hearing("a", seconds(2));
  EXPECT_EQ(swim.counts().failures, 0U);
}

TEST(RollCall, RoundsAreBoundedAndAVerdictNeedsFailedConnections) {
  std::vector<NodeId> members(200);
  for (size_t i = 0; i < members.size(); ++i) members[i] = node("m" + std::to_string(i) + "x");
  for (const bool connects : {true, false}) {
    RollCall call;
    call.start(members);
    uint32_t number = 0;
    size_t absent = 0;
    for (int rounds = 0; call.running(); ++rounds) {
      ASSERT_LT(rounds, 200);
      const RollCall::Round round =
          call.next_round([](const NodeId&) { return true; }, [&number] { return ++number; });
      EXPECT_LE(round.attempts.size(), 64U);
      for (const RollCall::Attempt& attempt : round.attempts) {
        if (attempt.by_stream && connects) call.stream_failed(attempt.target);
      }
      absent += round.absent.size();
    }
    EXPECT_EQ(absent, connects ? members.size() : 0);
  }
}

}  // namespace
}  // namespace shoal::gossip
