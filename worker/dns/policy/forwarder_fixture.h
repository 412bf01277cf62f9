// The fixture of the forwarder's tests.
#pragma once

#include <gtest/gtest.h>

#include <set>

#include "worker/dns/policy/forwarder.h"
#include "worker/dns/policy/test_packets.h"

namespace shoal::worker::dns {

inline const HostPort kOne = *HostPort::parse("192.0.2.1:53");
inline const HostPort kTwo = *HostPort::parse("192.0.2.2:53");
inline const HostPort kThree = *HostPort::parse("[2001:db8::3]:53");

inline Client client(uint64_t sandbox, uint16_t port = 1000,
                     Transport transport = Transport::kUdp) {
  return {.sandbox = sandbox, .transport = transport, .connection = 9, .ip = Ip(), .port = port};
}

// A forwarder in virtual time, and everything it has done since the last look.
class ForwarderTest : public ::testing::Test {
 protected:
  ForwarderTest() { forwarder_.set_upstreams({kOne, kTwo, kThree}); }

  void ask(const Query& query, const Client& from = client(1)) {
    forwarder_.receive(from, query, now_);
    collect();
  }
  // Lets time pass, ticking exactly at every deadline.
  void pass(Duration span) {
    const Instant end = now_ + span;
    while (forwarder_.next_deadline() <= end) {
      now_ = std::max(now_, forwarder_.next_deadline());
      forwarder_.tick(now_);
      collect();
    }
    now_ = end;
  }
  void answer(const SendToUpstream& sent, Rcode rcode, const std::vector<std::string>& ips = {},
              uint32_t ttl = 60) {
    hand_in(sent, upstream_answer(read_query(sent.packet), rcode, ips, ttl));
  }
  void hand_in(const SendToUpstream& sent, const Bytes& packet) {
    forwarder_.receive_answer(sent.attempt, sent.upstream, packet, now_);
    collect();
  }
  void collect() {
    for (ForwarderEffect& effect : forwarder_.take_effects()) {
      if (auto* send = std::get_if<SendToUpstream>(&effect)) {
        open_.insert(send->attempt);
        sent_.push_back(std::move(*send));
      } else if (auto* close = std::get_if<CloseAttempt>(&effect)) {
        EXPECT_EQ(open_.erase(close->attempt), 1U) << "closed twice, or never opened";
      } else {
        replies_.push_back(std::get<ReplyToClient>(effect));
      }
    }
    if (forwarder_.in_flight() == 0) {
      EXPECT_TRUE(open_.empty()) << "a socket leaks";
      EXPECT_EQ(forwarder_.next_deadline(), Instant::max());
    }
  }
  // The first upstream has answered, as one does that works.
  void hear() {
    ask(make_query("heard.example"));
    answer(sent_.back(), Rcode::kNxDomain);
    sent_.clear();
    replies_.clear();
  }
  std::vector<HostPort> asked() const {
    std::vector<HostPort> out;
    out.reserve(sent_.size());
    for (const SendToUpstream& send : sent_) out.push_back(send.upstream);
    return out;
  }
  Response reply() {
    EXPECT_EQ(replies_.size(), 1U);
    Response response;
    EXPECT_TRUE(!replies_.empty() && parse_response(replies_.back().packet, response));
    return response;
  }
  Rcode reply_code() { return static_cast<Rcode>(reply().rcode); }

  SeededRng rng_{7};
  ForwarderTotals totals_;
  Forwarder forwarder_{rng_, totals_};
  Instant now_{1'000'000'000};
  std::vector<SendToUpstream> sent_;
  std::vector<ReplyToClient> replies_;
  std::set<uint64_t> open_;
};

}  // namespace shoal::worker::dns
