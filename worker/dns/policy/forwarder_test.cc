#include "worker/dns/policy/forwarder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "worker/dns/policy/forwarder_fixture.h"

namespace shoal::worker::dns {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;

TEST_F(ForwarderTest, AnswersFromTheFirstUpstream) {
  ask(make_query("example.org"));
  ASSERT_THAT(asked(), ElementsAre(kOne));
  EXPECT_TRUE(read_query(sent_[0].packet).edns);
  answer(sent_[0], Rcode::kNoError, {"198.51.100.1"});
  const Response response = reply();
  EXPECT_EQ(response.id, 0x4242);
  EXPECT_EQ(response.records.size(), 1U);
  EXPECT_EQ(replies_[0].client, client(1));
  EXPECT_EQ(forwarder_.in_flight(), 0U);
  pass(seconds(10));
  EXPECT_EQ(sent_.size(), 1U);
}

TEST_F(ForwarderTest, EndsALoopThroughARuntimesResolver) {
  forwarder_.set_upstreams({kOne});
  forwarder_.set_runtime_upstream();
  ask(make_query("example.org"));
  while (replies_.empty()) {
    ASSERT_LE(std::ssize(sent_), Forwarder::kMaxReturns);
    ask(read_query(sent_.back().packet));
  }
  EXPECT_EQ(reply_code(), Rcode::kServFail);
  for (const SendToUpstream& sent : std::vector(sent_)) answer(sent, Rcode::kServFail);
  EXPECT_EQ(forwarder_.in_flight(), 0U);
  EXPECT_EQ(totals_.counters.runtime_failed, sent_.size() + 1);
  EXPECT_EQ(totals_.counters.failed, 0U);
}

TEST_F(ForwarderTest, EqualQueriesOfSeveralClientsAreNoLoop) {
  forwarder_.set_runtime_upstream();
  ask(make_query("example.org"));
  const Query same_id = read_query(sent_[0].packet);
  for (uint16_t port = 1; port <= 20; ++port) ask(same_id, client(1, port));
  EXPECT_EQ(sent_.size(), 21U);
  EXPECT_TRUE(replies_.empty());
}

TEST_F(ForwarderTest, HedgesAfterTheDelayButTheFirstUpstreamDecides) {
  ask(make_query("example.org"));
  pass(Forwarder::kHedgeDelay - milliseconds(1));
  EXPECT_EQ(sent_.size(), 1U);
  pass(milliseconds(1));
  EXPECT_THAT(asked(), ElementsAre(kOne, kTwo));
  pass(Forwarder::kHedgeDelay);
  EXPECT_THAT(asked(), ElementsAre(kOne, kTwo, kThree));
  EXPECT_EQ(open_.size(), 3U);
  std::set<uint64_t> attempts;
  for (const auto& send : sent_) attempts.insert(send.attempt);
  EXPECT_EQ(attempts.size(), 3U);
  answer(sent_[1], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_TRUE(replies_.empty());
  answer(sent_[0], Rcode::kNxDomain);
  EXPECT_EQ(reply_code(), Rcode::kNxDomain);
  answer(sent_[2], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(replies_.size(), 1U) << "later answers are nobody's";
}

TEST_F(ForwarderTest, ASlowUpstreamIsWaitedForFromTheFirstQuery) {
  for (size_t slow = 0; slow < Forwarder::kMaxUpstreams; ++slow) {
    ask(make_query("n" + std::to_string(slow)));
    pass(Forwarder::kHedgeDelay * static_cast<int>(slow) + seconds(4));
    EXPECT_TRUE(replies_.empty());
    answer(sent_[slow], Rcode::kNoError, {"198.51.100.1"});
    pass(Forwarder::kQueryDeadline);
    EXPECT_EQ(reply_code(), Rcode::kNoError);
    replies_.clear();
    sent_.clear();
  }
}

TEST_F(ForwarderTest, ALateAnswerCountsAfterTheOthersHaveFailed) {
  ask(make_query("example.org"));
  pass(Forwarder::kHedgeDelay);
  answer(sent_[1], Rcode::kServFail);
  answer(sent_[2], Rcode::kRefused);
  pass(seconds(4));
  answer(sent_[0], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(ForwarderTest, SlowNamesOfAnUpstreamThatAnswersHaveTheirTime) {
  forwarder_.set_upstreams({kOne});
  hear();
  for (int i = 0; i < 2 * Forwarder::kTimeoutsToDie; ++i) ask(make_query("n" + std::to_string(i)));
  pass(Forwarder::kQueryDeadline - milliseconds(1));
  EXPECT_TRUE(replies_.empty());
  answer(sent_[0], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(ForwarderTest, SilenceEndsInServFailAtTheDeadline) {
  hear();
  ask(make_query("example.org"));
  pass(Forwarder::kQueryDeadline - milliseconds(1));
  EXPECT_TRUE(replies_.empty());
  // 3 first sends in the first half second, all three again at 1.5, 2.5, 3.5 and 4.5 s.
  EXPECT_EQ(sent_.size(), 3U + 4 * 3);
  EXPECT_EQ(open_.size(), 3U) << "sent again from the same sockets";
  pass(milliseconds(1));
  EXPECT_EQ(reply_code(), Rcode::kServFail);
  EXPECT_EQ(totals_.counters.failed, 1U);
}

TEST_F(ForwarderTest, TcpIsNotSentAgain) {
  hear();
  ask(make_query("example.org"), client(1, 1, Transport::kTcp));
  pass(Forwarder::kQueryDeadline - milliseconds(1));
  EXPECT_EQ(std::ranges::count(sent_, Transport::kTcp, &SendToUpstream::transport), 3);
  EXPECT_EQ(sent_[0].transport, Transport::kTcp);
}

TEST_F(ForwarderTest, ServFailAndRefusedGoOnAtOnce) {
  ask(make_query("example.org"));
  answer(sent_[0], Rcode::kServFail);
  ASSERT_THAT(asked(), ElementsAre(kOne, kTwo));
  answer(sent_[1], Rcode::kRefused);
  ASSERT_THAT(asked(), ElementsAre(kOne, kTwo, kThree));
  answer(sent_[2], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(ForwarderTest, AllRefuse) {
  ask(make_query("example.org"));
  answer(sent_[0], Rcode::kServFail);
  answer(sent_[1], Rcode::kServFail);
  answer(sent_[2], Rcode::kRefused);
  EXPECT_EQ(reply_code(), Rcode::kRefused);
  EXPECT_EQ(now_.nanoseconds, 1'000'000'000) << "without waiting";
}

TEST_F(ForwarderTest, NxDomainEnds) {
  ask(make_query("example.org"));
  answer(sent_[0], Rcode::kNxDomain);
  EXPECT_EQ(reply_code(), Rcode::kNxDomain);
  EXPECT_EQ(sent_.size(), 1U);
}

TEST_F(ForwarderTest, SocketFailureGoesOnAtOnce) {
  ask(make_query("example.org"));
  forwarder_.receive_failure(sent_[0].attempt, now_);
  collect();
  EXPECT_THAT(asked(), ElementsAre(kOne, kTwo));
  forwarder_.receive_failure(sent_[1].attempt, now_);
  collect();
  forwarder_.receive_failure(sent_[2].attempt, now_);
  collect();
  EXPECT_EQ(reply_code(), Rcode::kServFail);
}

TEST_F(ForwarderTest, ForgedAnswersAreIgnored) {
  ask(make_query("example.org"));
  const Query query = read_query(sent_[0].packet);
  const Bytes good = upstream_answer(query, Rcode::kNoError, {"198.51.100.1"});

  forwarder_.receive_answer(sent_[0].attempt, kTwo, good, now_);
  Query other = query;
  other.id ^= 1;
  hand_in(sent_[0], upstream_answer(other, Rcode::kNoError, {"198.51.100.66"}));
  other = query;
  other.question.name = *Name::from_text("example.com");
  hand_in(sent_[0], upstream_answer(other, Rcode::kNoError, {"198.51.100.66"}));
  other = query;
  other.question.type = rr::kAaaa;
  hand_in(sent_[0], upstream_answer(other, Rcode::kNoError, {}));
  EXPECT_EQ(totals_.counters.answers_mismatched, 4U);
  hand_in(sent_[0], Bytes(good.begin(), good.end() - 1));
  hand_in(sent_[0], sent_[0].packet);
  EXPECT_EQ(totals_.counters.answers_malformed, 2U);
  forwarder_.receive_answer(424242, kOne, good, now_);
  EXPECT_TRUE(replies_.empty());
  hand_in(sent_[0], good);
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(ForwarderTest, IdsAreDrawn) {
  std::set<uint16_t> ids;
  for (int i = 0; i < 100; ++i) ask(make_query("n" + std::to_string(i)));
  for (const auto& send : sent_) ids.insert(read_query(send.packet).id);
  EXPECT_GT(ids.size(), 95U);
}

TEST_F(ForwarderTest, AServerFromBeforeEdnsIsAskedWithout) {
  ask(make_query("example.org"));
  answer(sent_[0], Rcode::kFormErr);
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_EQ(sent_[1].attempt, sent_[0].attempt);
  EXPECT_FALSE(read_query(sent_[1].packet).edns);
  answer(sent_[1], Rcode::kFormErr);
  EXPECT_THAT(asked(), ElementsAre(kOne, kOne, kTwo));
}

TEST_F(ForwarderTest, OneFlooderDoesNotStarveOthers) {
  for (size_t i = 0; i < Forwarder::kMaxInFlightPerSandbox + 50; ++i) {
    ask(make_query("n" + std::to_string(i)), client(1));
  }
  EXPECT_EQ(forwarder_.in_flight(), Forwarder::kMaxInFlightPerSandbox);
  EXPECT_EQ(replies_.size(), 50U);
  EXPECT_EQ(totals_.counters.refused_sandbox_bound, 50U);
  Response response;
  ASSERT_TRUE(parse_response(replies_[0].packet, response));
  EXPECT_EQ(static_cast<Rcode>(response.rcode), Rcode::kRefused);
  const size_t before = sent_.size();
  ask(make_query("polite"), client(2));
  EXPECT_EQ(sent_.size(), before + 1);
  // What is answered makes room.
  answer(sent_[0], Rcode::kNxDomain);
  ask(make_query("again"), client(1));
  EXPECT_EQ(sent_.size(), before + 2);
}

TEST_F(ForwarderTest, TotalBound) {
  for (size_t i = 0; i < Forwarder::kMaxInFlight + 10; ++i) {
    ask(make_query("n" + std::to_string(i)), client(i % 64));
  }
  EXPECT_EQ(forwarder_.in_flight(), Forwarder::kMaxInFlight);
  EXPECT_EQ(totals_.counters.refused_total_bound, 10U);
  // Who has asked little is let in all the same, and whoever asks another forwarder counts too.
  Forwarder other(rng_, totals_);
  other.set_upstreams({kOne});
  for (size_t i = 0; i < Forwarder::kAlwaysAdmitted + 1; ++i) {
    other.receive(client(1000), make_query("n" + std::to_string(i)), now_);
  }
  EXPECT_EQ(other.in_flight(), Forwarder::kAlwaysAdmitted);
  EXPECT_EQ(totals_.in_flight, Forwarder::kMaxInFlight + Forwarder::kAlwaysAdmitted);
  pass(Forwarder::kQueryDeadline);
  EXPECT_EQ(forwarder_.in_flight(), 0U);
  EXPECT_EQ(replies_.size(), Forwarder::kMaxInFlight + 10);
  EXPECT_EQ(totals_.in_flight, Forwarder::kAlwaysAdmitted);
}

TEST_F(ForwarderTest, CancelForgets) {
  ask(make_query("a"), client(1));
  ask(make_query("b"), client(2));
  ask(make_query("c"), client(2, 0, Transport::kTcp));
  forwarder_.cancel_connection(2, 8);
  forwarder_.cancel_connection(2, 9);
  collect();
  EXPECT_EQ(forwarder_.in_flight(), 2U);
  forwarder_.cancel_sandbox(2);
  collect();
  EXPECT_EQ(forwarder_.in_flight(), 1U);
  EXPECT_EQ(open_.size(), 1U);
  answer(sent_[1], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_TRUE(replies_.empty());
}

TEST_F(ForwarderTest, WithoutUpstreamsServFailAtOnce) {
  forwarder_.set_upstreams({});
  ask(make_query("example.org"));
  EXPECT_EQ(reply_code(), Rcode::kServFail);
}

TEST_F(ForwarderTest, SecondQuestionComesFromTheCache) {
  ask(make_query("example.org"));
  answer(sent_[0], Rcode::kNoError, {"198.51.100.1"}, 60);
  replies_.clear();
  pass(seconds(20));
  ask(make_query("EXAMPLE.org"), client(2));
  EXPECT_EQ(sent_.size(), 1U);
  const Response response = reply();
  EXPECT_EQ(response.records.at(0).ttl, 40U);
  EXPECT_EQ(response.question.name.text(), "EXAMPLE.org");
  EXPECT_EQ(replies_[0].client, client(2));
  EXPECT_EQ(totals_.counters.cache_hits, 1U);
  replies_.clear();
  pass(seconds(40));
  ask(make_query("example.org"));
  EXPECT_EQ(sent_.size(), 2U) << "expired";
}

TEST_F(ForwarderTest, ChangedUpstreamsDropTheCache) {
  ask(make_query("example.org"));
  answer(sent_[0], Rcode::kNoError, {"198.51.100.1"});
  forwarder_.set_upstreams({kOne, kTwo, kThree});
  ask(make_query("example.org"));
  EXPECT_EQ(sent_.size(), 1U) << "the same list changes nothing";
  forwarder_.set_upstreams({kTwo});
  ask(make_query("example.org"));
  EXPECT_THAT(asked(), ElementsAre(kOne, kTwo));
}

// Whatever upstreams do, every query gets exactly one reply, in time, and nothing leaks.
TEST_F(ForwarderTest, EveryQueryIsAnsweredOnce) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    SeededRng rng(seed);
    sent_.clear();
    replies_.clear();
    size_t asked_count = 0;
    for (int step = 0; step < 400; ++step) {
      if (rng.below(3) == 0) {
        ++asked_count;
        ask(make_query("n" + std::to_string(rng.below(50))), client(rng.below(4)));
      }
      pass(milliseconds(rng.below(200)));
      if (sent_.empty()) continue;
      const SendToUpstream sent = sent_[rng.below(sent_.size())];
      switch (rng.below(6)) {
        case 0:
          forwarder_.receive_failure(sent.attempt, now_);
          collect();
          break;
        case 1:
          answer(sent, Rcode::kServFail);
          break;
        case 2:
          answer(sent, Rcode::kFormErr);
          break;
        case 3:
          answer(sent, Rcode::kNxDomain);
          break;
        case 4:
          answer(sent, Rcode::kNoError, {"198.51.100.1"}, static_cast<uint32_t>(rng.below(3)));
          break;
        default: {
          Bytes noise = sent.packet;
          noise[rng.below(noise.size())] ^= static_cast<uint8_t>(1 + rng.below(255));
          hand_in(sent, noise);
        }
      }
    }
    pass(Forwarder::kQueryDeadline);
    EXPECT_EQ(forwarder_.in_flight(), 0U);
    EXPECT_EQ(replies_.size(), asked_count) << "seed " << seed;
  }
}

}  // namespace
}  // namespace shoal::worker::dns
