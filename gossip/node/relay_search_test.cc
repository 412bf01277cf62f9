#include "gossip/node/relay_search.h"

#include "gossip/node/core_fixture.h"

namespace shoal::gossip {
namespace {

class RelaySearchTest : public testing::Test {
 protected:
  using Reaches = std::function<bool(const RelaySearch::Request&)>;

  static std::vector<NodeId> group(const std::string& name, size_t size) {
    std::vector<NodeId> ids(size);
    for (size_t i = 0; i < size; ++i) ids[i] = named<NodeId>(name + std::to_string(i) + "x");
    return ids;
  }
  // Runs one search to its end, and returns the number of its requests.
  size_t search(const std::vector<NodeId>& urgent, const std::vector<NodeId>& routine,
                const std::vector<NodeId>& relays, const Reaches& reaches) {
    started_ = now_ = now_ + seconds(5);
    search_.start(urgent, routine, relays, [this] { return ++number_; }, now_);
    size_t count = 0;
    while (search_.next_deadline() != Instant::max()) {
      now_ = search_.next_deadline();
      const std::vector<RelaySearch::Request> wave = search_.tick(now_);
      EXPECT_LE(wave.size(), RelaySearch::kMaxWaveRequests);
      count += wave.size();
      for (const RelaySearch::Request& request : wave) {
        if (reaches(request)) search_.answered(request.relay, request.number);
      }
    }
    EXPECT_LT(now_ - started_, seconds(4));
    return count;
  }
  bool all_answered(const std::vector<NodeId>& targets) const {
    return std::ranges::all_of(targets, [this](const NodeId& target) {
      const std::optional<RelayAnswer> answer = search_.answer_about(target);
      return answer && answer->asked == started_;
    });
  }

  SeededRng rng_{1};
  RelaySearch search_{rng_};
  Instant now_;
  Instant started_;
  uint32_t number_ = 0;
  const Reaches nobody_ = [](const auto&) { return false; };
};

TEST_F(RelaySearchTest, FindsTheOnlyRelayAmongSixtyTwoAndThenAsksItFirst) {
  const std::vector<NodeId> targets = group("t", 1);
  const std::vector<NodeId> relays = group("r", 62);
  for (const NodeId& bridge : relays) {
    const Reaches reaches = [&bridge](const auto& request) { return request.relay == bridge; };
    search(targets, {}, relays, reaches);
    ASSERT_TRUE(all_answered(targets));
    ASSERT_LE(search(targets, {}, relays, reaches), 3U);
    ASSERT_TRUE(all_answered(targets));
  }
}

TEST_F(RelaySearchTest, ARelayThatReachesOneNodeOfAGroupIsAskedAboutAll) {
  const std::vector<NodeId> targets = group("t", 200);
  const std::vector<NodeId> relays = group("r", 300);
  search(targets, {}, relays, [&](const auto& request) { return request.relay == relays[7]; });
  EXPECT_TRUE(all_answered(targets));
}

TEST_F(RelaySearchTest, ASingleRelayIsAskedAgainAfterALoss) {
  const std::vector<NodeId> targets = group("t", 1);
  int lost = 4;
  EXPECT_EQ(search(targets, {}, group("r", 1), [&lost](const auto&) { return lost-- <= 0; }), 5U);
  EXPECT_TRUE(all_answered(targets));
}

TEST_F(RelaySearchTest, DeadNodesCostABoundedNumberOfRequests) {
  const std::vector<NodeId> relays = group("r", 1000);
  EXPECT_EQ(search(group("t", 1), {}, relays, nobody_), 62U);
  EXPECT_EQ(search({}, group("t", 1), relays, nobody_), 2U);
  EXPECT_LE(search(group("t", 5000), {}, relays, nobody_), 8000U);
  EXPECT_EQ(search(group("t", 1), {}, {}, nobody_), 0U);
  EXPECT_FALSE(search_.answer_about(group("t", 1).front()));
}

TEST_F(RelaySearchTest, ALateAnswerDoesNotCountForTheNextSearch) {
  const std::vector<NodeId> targets = group("t", 1);
  const std::vector<NodeId> relays = group("r", 1);
  search(targets, {}, relays, nobody_);
  const uint32_t old = number_;
  search(targets, {}, relays, nobody_);
  search_.answered(relays.front(), old);
  EXPECT_FALSE(search_.answer_about(targets.front()));
}

// Node a asks b about c.
class RelayedProbeTest : public CoreTest {
 protected:
  std::optional<RelayAnswer> ask() {
    const Instant asked = now_;
    at("a").core.search_relays({at("c").id, named<NodeId>("unknown")}, {}, {at("b").id}, now_);
    run(seconds(2));
    const auto answer = at("a").core.relay_search().answer_about(at("c").id);
    return answer && answer->asked == asked ? answer : std::nullopt;
  }
};

TEST_F(RelayedProbeTest, OnlyANodeThatAnswersNowIsReported) {
  form();
  const std::optional<RelayAnswer> answer = ask();
  ASSERT_TRUE(answer);
  EXPECT_FALSE(answer.value_or(RelayAnswer()).kept_until);
  at("c").cut = true;
  ASSERT_TRUE(at("b").core.swim().is_live(at("c").id));
  EXPECT_FALSE(ask());
}

TEST_F(RelayedProbeTest, ARelayReportsFreshBeacons) {
  form();
  at("c").cut = true;
  const WallTime until{900'000'000'000};
  at("b").core.beacon_received(at("c").id, until, now_);
  EXPECT_EQ(ask().value_or(RelayAnswer()).kept_until, until);
  EXPECT_TRUE(at("a").notes.empty());
  EXPECT_FALSE(ask());
}

}  // namespace
}  // namespace shoal::gossip
