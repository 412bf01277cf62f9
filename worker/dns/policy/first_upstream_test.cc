// The first upstream knows the company's names, and the second one denies them immediately.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/dns/policy/forwarder_fixture.h"

namespace shoal::worker::dns {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;

class FirstUpstreamTest : public ForwarderTest {
 protected:
  FirstUpstreamTest() { forwarder_.set_upstreams({kOne, kTwo}); }

  void ask_anew(const std::string& name, Transport transport = Transport::kUdp) {
    sent_.clear();
    replies_.clear();
    ask(make_query(name), client(1, 1, transport));
  }
  void ask_both(const std::string& name, Transport transport = Transport::kUdp) {
    ask_anew(name, transport);
    pass(Forwarder::kHedgeDelay);
    ASSERT_THAT(asked(), ElementsAre(kOne, kTwo));
    answer(sent_[1], Rcode::kNxDomain);
  }
  void fail_first() {
    forwarder_.receive_failure(sent_[0].attempt, now_);
    collect();
  }
  void time_out(int times) {
    for (int i = 0; i < times; ++i) {
      ask_both("lost");
      pass(Forwarder::kQueryDeadline - Forwarder::kHedgeDelay - milliseconds(1));
      ASSERT_TRUE(replies_.empty());
      pass(milliseconds(1));
      ASSERT_EQ(reply_code(), Rcode::kNxDomain);
    }
  }
  bool first_is_awaited() {
    ask_anew("awaited" + std::to_string(now_.nanoseconds));
    return sent_.size() == 1;
  }
};

TEST_F(FirstUpstreamTest, ASlowFirstUpstreamAlwaysDecides) {
  for (int i = 0; i < 3 * Forwarder::kTimeoutsToDie; ++i) {
    ask_both("far" + std::to_string(i));
    pass(seconds(4));
    answer(sent_[0], Rcode::kNoError, {"198.51.100.1"});
    EXPECT_EQ(reply_code(), Rcode::kNoError);
  }
}

TEST_F(FirstUpstreamTest, AFailureOfTheFirstReleasesTheHeldAnswer) {
  ask_both("one");
  answer(sent_[0], Rcode::kServFail);
  EXPECT_EQ(reply_code(), Rcode::kNxDomain);
  ask_both("two");
  fail_first();
  EXPECT_EQ(reply_code(), Rcode::kNxDomain);
}

TEST_F(FirstUpstreamTest, TheSecondUpstreamComesBeforeTheThird) {
  forwarder_.set_upstreams({kOne, kTwo, kThree});
  ask_anew("name");
  pass(2 * Forwarder::kHedgeDelay);
  answer(sent_[2], Rcode::kNxDomain);
  answer(sent_[0], Rcode::kRefused);
  EXPECT_TRUE(replies_.empty());
  answer(sent_[1], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(FirstUpstreamTest, AFirstUpstreamWithoutTcpDecidesOverUdp) {
  ask_both("name", Transport::kTcp);
  ASSERT_THAT(asked(), ElementsAre(kOne, kTwo, kOne));
  EXPECT_EQ(sent_[2].transport, Transport::kUdp);
  answer(sent_[2], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(FirstUpstreamTest, ADeadUpstreamIsAskedButNotAwaited) {
  time_out(Forwarder::kTimeoutsToDie);
  for (int i = 0; i < 5; ++i) {
    ask_anew("name" + std::to_string(i));
    ASSERT_THAT(asked(), ElementsAre(kOne, kTwo));
    answer(sent_[1], Rcode::kNxDomain);
    EXPECT_EQ(reply_code(), Rcode::kNxDomain);
    EXPECT_EQ(open_.size(), 1U) << "only one query listens for a late reply";
  }
  pass(Forwarder::kQueryDeadline);
  EXPECT_EQ(replies_.size(), 1U);
  EXPECT_EQ(forwarder_.in_flight(), 0U);
}

TEST_F(FirstUpstreamTest, ALateReplyRevivesItAndDropsTheOthersAnswers) {
  time_out(Forwarder::kTimeoutsToDie);
  ask_anew("wiki", Transport::kTcp);
  answer(sent_[1], Rcode::kNoError, {"198.51.100.66"});
  forwarder_.cancel_connection(1, client(1).connection);
  pass(milliseconds(400));
  answer(sent_[0], Rcode::kNoError, {"198.51.100.1"});
  EXPECT_EQ(replies_.size(), 1U);
  ask_anew("wiki");
  EXPECT_THAT(asked(), ElementsAre(kOne));
}

TEST_F(FirstUpstreamTest, NamesThatHangDoNotKillAnUpstreamThatReplies) {
  for (int i = 0; i < 2 * Forwarder::kTimeoutsToDie; ++i) ask_anew("hangs" + std::to_string(i));
  pass(seconds(1));
  ask_anew("quick");
  answer(sent_[0], Rcode::kNxDomain);
  pass(Forwarder::kQueryDeadline);
  EXPECT_TRUE(first_is_awaited());
}

TEST_F(FirstUpstreamTest, OnlySlowSocketFailuresCountAsTimeouts) {
  for (const bool slow : {false, true}) {
    for (int i = 0; i < Forwarder::kTimeoutsToDie; ++i) {
      ask_both((slow ? "slow" : "fast") + std::to_string(i));
      if (slow) pass(seconds(3));
      fail_first();
    }
    EXPECT_EQ(first_is_awaited(), !slow);
    answer(sent_[0], Rcode::kNxDomain);
    pass(seconds(1));
  }
}

}  // namespace
}  // namespace shoal::worker::dns
