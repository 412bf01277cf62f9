// The forwarder with slow, link-local and old upstream servers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/dns/policy/forwarder_fixture.h"

namespace shoal::worker::dns {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;

class RealUpstreamTest : public ForwarderTest {
 protected:
  RealUpstreamTest() { forwarder_.set_upstreams({kOne}); }

  static Bytes bare_header(const SendToUpstream& sent, Rcode rcode, bool truncated = false) {
    Bytes header(kHeaderSize);
    std::copy_n(sent.packet.begin(), 2, header.begin());
    header[2] = truncated ? 0x83 : 0x81;
    header[3] = static_cast<uint8_t>(rcode);
    return header;
  }
  // An answer without EDNS. The question takes 29 bytes, and each record 16.
  static Bytes addresses(const SendToUpstream& sent, size_t count) {
    Query query = read_query(sent.packet);
    query.edns.reset();
    return upstream_answer(query, Rcode::kNoError, std::vector<std::string>(count, "192.0.2.7"));
  }
  static Bytes cut(const SendToUpstream& sent, bool says_so) {
    Bytes packet = addresses(sent, 100);
    packet.resize(kClassicUdpSize);
    if (says_so) packet[2] |= flag::kTc >> 8;
    return packet;
  }
  static bool has_edns(const SendToUpstream& sent) {
    return read_query(sent.packet).edns.has_value();
  }
  void ask_again(Transport transport = Transport::kUdp) {
    sent_.clear();
    replies_.clear();
    ask(make_query("example.org"), client(1, 1, transport));
  }
};

TEST_F(RealUpstreamTest, TheZoneTellsUpstreamsApart) {
  forwarder_.set_upstreams({UpstreamAddress(*ZonedIp::parse("fe80::1%eth0")),
                            UpstreamAddress(*ZonedIp::parse("fe80::1%eth1"))});
  ask_again();
  pass(Forwarder::kHedgeDelay);
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_EQ(sent_[0].zone, "eth0");
  EXPECT_EQ(sent_[1].zone, "eth1");
}

TEST_F(RealUpstreamTest, AnErrorWithoutTheQuestionTurnsEdnsOffForAWhile) {
  for (const Rcode rcode : {Rcode::kFormErr, Rcode::kNotImp}) {
    ask_again();
    ASSERT_TRUE(has_edns(sent_[0]));
    hand_in(sent_[0], bare_header(sent_[0], rcode));
    ASSERT_EQ(sent_.size(), 2U);
    EXPECT_FALSE(has_edns(sent_[1]));
    answer(sent_[1], Rcode::kNoError, {"192.0.2.7"}, 0);
    EXPECT_EQ(reply().records.size(), 1U);
    ask_again();
    EXPECT_FALSE(has_edns(sent_[0]));
    pass(Forwarder::kWithoutEdnsFor);
  }
}

TEST_F(RealUpstreamTest, ABareHeaderNeedsTheIdAndCannotDenyAName) {
  ask_again();
  Bytes other_id = bare_header(sent_[0], Rcode::kRefused);
  other_id[1] ^= 1;
  hand_in(sent_[0], other_id);
  hand_in(sent_[0], bare_header(sent_[0], Rcode::kNxDomain));
  hand_in(sent_[0], bare_header(sent_[0], Rcode::kNoError));
  EXPECT_TRUE(replies_.empty());
  hand_in(sent_[0], bare_header(sent_[0], Rcode::kRefused));
  EXPECT_EQ(reply_code(), Rcode::kRefused);
}

TEST_F(RealUpstreamTest, ABareHeaderWithTcSendsTheClientToTcp) {
  ask_again();
  hand_in(sent_[0], bare_header(sent_[0], Rcode::kNxDomain, true));
  EXPECT_NE(reply().flags & flag::kTc, 0);
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(RealUpstreamTest, AServerThatDropsEdnsIsAskedWithout) {
  ask_again();
  pass(Forwarder::kRetryInterval);
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_FALSE(has_edns(sent_[1]));
}

TEST_F(RealUpstreamTest, ASlowOldServerMayRefuseEachRetransmission) {
  ask_again();
  pass(milliseconds(2500));
  ASSERT_EQ(sent_.size(), 3U);
  hand_in(sent_[0], bare_header(sent_[0], Rcode::kFormErr));
  hand_in(sent_[2], bare_header(sent_[2], Rcode::kFormErr));
  EXPECT_TRUE(replies_.empty());
  answer(sent_[1], Rcode::kNoError, {"192.0.2.7"});
  EXPECT_EQ(reply_code(), Rcode::kNoError);
}

TEST_F(RealUpstreamTest, ACutAnswerKeepsItsWholeRecordsAndIsNotCached) {
  for (const bool says_so : {true, false}) {
    ask_again();
    ASSERT_EQ(sent_.size(), 1U);
    hand_in(sent_[0], cut(sent_[0], says_so));
    EXPECT_EQ(reply().records.size(), 30U);
    EXPECT_NE(reply().flags & flag::kTc, 0);
  }
  EXPECT_EQ(totals_.counters.cache_hits, 0U);
}

TEST_F(RealUpstreamTest, TrailingBytesAndAMissingOptAreRelayedButNotCached) {
  ask_again();
  Bytes padded = addresses(sent_[0], 1);
  padded.resize(padded.size() + 7);
  hand_in(sent_[0], padded);
  EXPECT_EQ(reply().records.size(), 1U);
  ask_again();
  ASSERT_EQ(sent_.size(), 1U);
  Bytes miscounted = addresses(sent_[0], 1);
  miscounted[11] = 1;
  hand_in(sent_[0], miscounted);
  EXPECT_EQ(reply().records.size(), 1U);
  ask_again();
  EXPECT_EQ(sent_.size(), 1U);
}

TEST_F(RealUpstreamTest, TheClientGetsItsOwnSpellingBack) {
  ask(make_query("ExAmPlE.org"));
  Query lowered = read_query(sent_[0].packet);
  lowered.question.name = *Name::from_text("example.org");
  hand_in(sent_[0], upstream_answer(lowered, Rcode::kNoError, {"192.0.2.7"}));
  EXPECT_EQ(reply().question.name.text(), "ExAmPlE.org");
}

TEST_F(RealUpstreamTest, TcpWithoutEdnsUsesANewConnection) {
  ask_again(Transport::kTcp);
  hand_in(sent_[0], bare_header(sent_[0], Rcode::kFormErr));
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_EQ(sent_[1].transport, Transport::kTcp);
  EXPECT_THAT(open_, ElementsAre(sent_[1].attempt));
  EXPECT_NE(sent_[1].attempt, sent_[0].attempt);
  answer(sent_[1], Rcode::kServFail);
  EXPECT_EQ(reply_code(), Rcode::kServFail) << "UDP would give the same answer";
}

TEST_F(RealUpstreamTest, AServerWithoutTcpIsAskedOverUdp) {
  ask_again(Transport::kTcp);
  forwarder_.receive_failure(sent_[0].attempt, now_);
  collect();
  ASSERT_EQ(sent_.size(), 2U);
  EXPECT_EQ(sent_[1].transport, Transport::kUdp);
  hand_in(sent_[1], cut(sent_[1], true));
  EXPECT_EQ(reply().records.size(), 30U);
}

TEST_F(RealUpstreamTest, ASlowTcpAnswerBeatsATruncatedUdpAnswer) {
  ask_again(Transport::kTcp);
  pass(Forwarder::kRetryInterval);
  ASSERT_EQ(sent_.size(), 2U);
  hand_in(sent_[1], cut(sent_[1], true));
  pass(seconds(3));
  hand_in(sent_[0], addresses(sent_[0], 100));
  EXPECT_EQ(reply().records.size(), 100U);
}

TEST_F(RealUpstreamTest, SlowNamesDoNotStarveFastOnesOfTheSameNamespace) {
  hear();
  for (size_t i = 0; i < Forwarder::kMaxInFlightPerSandbox; ++i) {
    ask(make_query("slow" + std::to_string(i)));
  }
  pass(Forwarder::kHedgeDelay);
  ask(make_query("fast"));
  EXPECT_EQ(reply().question.name.text(), "slow127");
  replies_.clear();
  answer(sent_.back(), Rcode::kNoError, {"192.0.2.7"});
  EXPECT_EQ(reply().question.name.text(), "fast");
  EXPECT_EQ(forwarder_.in_flight(), Forwarder::kMaxInFlightPerSandbox - 1);
}

}  // namespace
}  // namespace shoal::worker::dns
