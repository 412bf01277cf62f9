#include "manager/dispatcher/relayed_calls.h"

#include <gmock/gmock.h>

#include "manager/dispatcher/health_board.h"

namespace shoal::manager {
namespace {

class RelayedCallsTest : public testing::Test {
 protected:
  uint64_t add(uint64_t stream, Instant deadline = Instant{100}) {
    return calls_.add(stream, "h" + std::to_string(stream), deadline,
                      [this](const Result<std::string>& result) {
                        ended_.push_back(result ? *result : "error: " + result.error().message);
                      });
  }

  RelayedCalls calls_;
  std::vector<std::string> ended_;
};

TEST_F(RelayedCallsTest, JoinsTheChunksOfOneAnswer) {
  const uint64_t id = add(1);
  calls_.receive(1, id, std::string("ab"), true);
  calls_.receive(1, id, std::string("c"), false);
  calls_.receive(1, id, std::string("again"), false);
  EXPECT_THAT(ended_, testing::ElementsAre("abc"));
  EXPECT_EQ(calls_.next_deadline(), Instant::max());
}

TEST_F(RelayedCallsTest, IgnoresAnAnswerFromAnotherNode) {
  calls_.receive(2, add(1), std::string("forged"), false);
  EXPECT_THAT(ended_, testing::IsEmpty());
}

TEST_F(RelayedCallsTest, RefusesAnAnswerThatIsTooLarge) {
  const uint64_t id = add(1);
  calls_.receive(1, id, std::string(kMaxRelayedResponse, 'x'), true);
  EXPECT_THAT(ended_, testing::IsEmpty());
  calls_.receive(1, id, std::string("x"), true);
  EXPECT_THAT(ended_, testing::ElementsAre(testing::HasSubstr("node h1 exceeds")));
}

TEST_F(RelayedCallsTest, EndsCallsWithTheirSessionOrDeadline) {
  add(1);
  add(2, Instant{50});
  add(3);
  calls_.session_ended(1, "closed");
  EXPECT_EQ(calls_.next_deadline(), Instant{50});
  calls_.tick(Instant{50});
  EXPECT_THAT(ended_, testing::ElementsAre(testing::HasSubstr("session of node h1 ended"),
                                           testing::HasSubstr("h2 did not answer")));
}

TEST_F(RelayedCallsTest, LimitsTheCallsOfEachNode) {
  for (size_t i = 0; i < kMaxRelayedCallsPerNode; ++i) add(1);
  EXPECT_FALSE(calls_.has_room(1));
  EXPECT_TRUE(calls_.has_room(2));
}

TEST(AddedWarnings, CountsASecondWarningOfACodeButNotANewText) {
  const HealthWarning first{Code::kPathBroken, "to h2", ""};
  const HealthWarning second{Code::kPathBroken, "to h3", ""};
  EXPECT_THAT(added_warnings({}, {first}), testing::ElementsAre(first));
  EXPECT_THAT(added_warnings({first}, {first, second}), testing::ElementsAre(second));
  EXPECT_THAT(added_warnings({first}, {second}), testing::IsEmpty());
}

}  // namespace
}  // namespace shoal::manager
