// Foreign names, asked of upstreams in this process: the host's and those of one namespace.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <filesystem>
#include <fstream>

#include "tests/fakes/counted_pauses.h"
#include "worker/dns/server/server_fixture.h"

namespace shoal::worker::dns {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using std::chrono::steady_clock;
using ::testing::HasSubstr;

TEST_F(DnsServerTest, ForwardsFromTheHostNamespace) {
  FakeUpstream upstream([](const Query& query) -> std::optional<Bytes> {
    if (query.question.name == *Name::from_text("gone.example")) {
      return negative_answer(query, Rcode::kNxDomain, 60, 60);
    }
    return address_answer(query);
  });
  set_upstreams({upstream.address()});
  const uint16_t port = serve("s1", *one_, "a");
  EXPECT_EQ(dig(*one_, port, "+short foreign.example"), "198.51.100.7\n");
  EXPECT_EQ(dig(*one_, port, "+short +tcp other.example"), "198.51.100.7\n");
  EXPECT_EQ(dig(*one_, port, "+short +tcp +noedns single"), "198.51.100.7\n");
  EXPECT_THAT(dig(*one_, port, "gone.example"), HasSubstr("status: NXDOMAIN"));
  const int asked = upstream.asked();
  EXPECT_EQ(asked, 4);
  EXPECT_EQ(dig(*one_, port, "+short foreign.EXAMPLE +tcp"), "198.51.100.7\n");
  EXPECT_THAT(dig(*one_, port, "gone.example"), HasSubstr("status: NXDOMAIN"));
  EXPECT_EQ(upstream.asked(), asked) << "from the cache";
  EXPECT_EQ(counters().forwarder.cache_hits, 2U);
}

TEST_F(DnsServerTest, InternalNetworksNeverForward) {
  FakeUpstream upstream(address_answer);
  set_upstreams({upstream.address()});
  const uint16_t port = serve("s1", *one_, "a", false);
  EXPECT_EQ(ask(*one_, port, "foreign.example"), kServFail);
  EXPECT_EQ(ask(*one_, port, "web"), kOneAnswer);
  EXPECT_EQ(upstream.asked(), 0);
}

TEST_F(DnsServerTest, UpstreamsOfAnEndpointAreAskedFromItsNamespace) {
  FakeUpstream hosts(address_answer);
  set_upstreams({hosts.address()});
  std::unique_ptr<FakeUpstream> inside;
  one_->run([&] {
    inside = std::make_unique<FakeUpstream>(
        [](const Query& query) {
          return upstream_answer(query, Rcode::kNoError, {"198.51.100.99"});
        },
        uint16_t{53});
  });
  // Internal: the host asks nobody for it, and what is inside can be asked all the same.
  const uint16_t port1 = serve("s1", *one_, "a", false);
  const uint16_t port2 = serve("s2", *two_, "b");
  const Status configured = strand_.call(
      [&] { return server_->configure("s1", {.servers = {*Ip::parse("127.0.0.1")}}); });
  ASSERT_TRUE(configured.ok());
  for (int i = 0; i < 40; ++i) {
    const std::string name = "n" + std::to_string(i) + ".example";
    EXPECT_EQ(ask(*one_, port1, name), kOneAnswer) << "more than one handful of sockets";
  }
  EXPECT_EQ(dig(*one_, port1, "+short +tcp by-tcp.example"), "198.51.100.99\n");
  EXPECT_EQ(dig(*one_, port1, "+short by-tcp.example"), "198.51.100.99\n") << "from its cache";
  EXPECT_EQ(inside->asked(), 41);
  EXPECT_EQ(hosts.asked(), 0);
  EXPECT_EQ(dig(*two_, port2, "+short by-tcp.example"), "198.51.100.7\n") << "and from no other's";
  EXPECT_TRUE(strand_.call([&] { return server_->configure("s1", {}); }).ok());
  EXPECT_EQ(ask(*one_, port1, "foreign.example"), kServFail);
}

TEST_F(DnsServerTest, TheSocketsOfAnEndpointsUpstreamsLastWithoutTheDaemon) {
  std::unique_ptr<FakeUpstream> inside;
  one_->run([&] { inside = std::make_unique<FakeUpstream>(address_answer, uint16_t{53}); });
  const uint16_t port = serve("s1", *one_, "a");
  const SpaceSettings settings{.servers = {*Ip::parse("127.0.0.1")}};
  ASSERT_TRUE(strand_.call([&] { return server_->configure("s1", settings); }).ok());
  supplies_sockets_ = false;
  constexpr int kBurst = 100;
  const Fd client = one_->connect(SOCK_DGRAM, port);
  for (int i = 0; i < kBurst; ++i) {
    const Bytes query = query_packet("n" + std::to_string(i) + ".example");
    send(client.get(), query.data(), query.size(), MSG_NOSIGNAL);
  }
  for (int i = 0; i < kBurst; ++i) ASSERT_FALSE(receive(client.get(), seconds(10)).empty()) << i;
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(dig(*one_, port, "+short +tcp t" + std::to_string(i) + ".example"), "198.51.100.7\n");
  }
  EXPECT_EQ(counters().forwarder.failed, 0U);
}

TEST_F(DnsServerTest, AnUpstreamThatNeverAnswersCostsOnlyItsOwnQueries) {
  FakeUpstream good(address_answer);
  set_upstreams({good.address()});
  std::unique_ptr<FakeUpstream> silent;
  one_->run([&] {
    silent =
        std::make_unique<FakeUpstream>([](const Query&) { return std::nullopt; }, uint16_t{53});
  });
  const uint16_t port1 = serve("s1", *one_, "a");
  const uint16_t port2 = serve("s2", *two_, "b");
  ASSERT_TRUE(
      strand_.call([&] { return server_->configure("s1", {.servers = {*Ip::parse("127.0.0.1")}}); })
          .ok());
  const Fd waiting = one_->connect(SOCK_DGRAM, port1);
  for (int i = 0; i < 1000; ++i) {
    const Bytes query = query_packet("n" + std::to_string(i) + ".example");
    send(waiting.get(), query.data(), query.size(), MSG_NOSIGNAL);
  }
  // All that while another namespace is answered by its own.
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(ask(*two_, port2, "m" + std::to_string(i) + ".example"), kOneAnswer);
  }
  EXPECT_EQ(ask(*one_, port1, "web"), kOneAnswer);
  const auto deadline = steady_clock::now() + seconds(60);
  while (counters().forwarder.failed < Forwarder::kMaxInFlightPerSandbox &&
         steady_clock::now() < deadline) {
    std::this_thread::sleep_for(milliseconds(20));
  }
  EXPECT_EQ(counters().forwarder.failed, Forwarder::kMaxInFlightPerSandbox);
  EXPECT_EQ(counters().forwarder.refused_sandbox_bound, 1000 - Forwarder::kMaxInFlightPerSandbox);
}

TEST_F(DnsServerTest, ALoopEndsAndHurtsNobody) {
  const uint16_t port1 = serve("s1", *one_, "a");
  const uint16_t port2 = serve("s2", *two_, "b");
  const Fd back = one_->connect(SOCK_DGRAM, port1);
  std::unique_ptr<FakeUpstream> loop;
  one_->run([&] {
    loop = std::make_unique<FakeUpstream>(
        [&](const Query& query) -> std::optional<Bytes> {
          Bytes again(ReplyWriter::kMinReplyBuffer);
          again.resize(build_upstream_query(again, query, 1, false));
          send(back.get(), again.data(), again.size(), MSG_NOSIGNAL);
          return std::nullopt;
        },
        uint16_t{53});
  });
  ASSERT_TRUE(
      strand_.call([&] { return server_->configure("s1", {.servers = {*Ip::parse("127.0.0.1")}}); })
          .ok());
  // By the deadline, or on a slow host by the bound of its namespace, to a client that asks again.
  const std::pair refused{Rcode::kRefused, size_t{0}};
  EXPECT_THAT(ask(*one_, port1, "round.example"), ::testing::AnyOf(kServFail, refused));
  EXPECT_EQ(ask(*two_, port2, "web"), kOneAnswer);
  EXPECT_EQ(ask(*one_, port1, "web"), kOneAnswer);
  strand_.call([&] { server_->stop("s1"); });
  EXPECT_LE(counters().forwarder.queries, 1000U);
}

TEST_F(DnsServerTest, AClosedPortCostsNothingAndASilentUpstreamOneTimeout) {
  FakeUpstream silent([](const Query&) { return std::nullopt; });
  FakeUpstream good(address_answer);
  HostPort dead;
  {
    FakeUpstream gone(address_answer);
    dead = gone.address();
  }
  set_upstreams({dead, silent.address(), good.address()});
  const uint16_t port = serve("s1", *one_, "a");
  const Instant start = strand_.call([&] { return clock_.held.emplace(clock_.now()); });
  const Fd udp = one_->connect(SOCK_DGRAM, port);
  ASSERT_TRUE(write_all(udp.get(), query_packet("foreign.example")));
  ASSERT_LT(pauses_until([&] { return silent.asked() > 0; }, seconds(60)), seconds(60));
  EXPECT_EQ(good.asked(), 0);
  strand_.call([&] { clock_.held = start + Forwarder::kHedgeDelay; });
  EXPECT_LT(pauses_until([&] { return counters().forwarder.hedged == 2; }, seconds(2)), seconds(2));
  EXPECT_TRUE(receive(udp.get(), seconds(1)).empty()) << "the silent upstream may still answer";
  strand_.call([&] { clock_.held = start + Forwarder::kQueryDeadline; });
  const Bytes reply = receive(udp.get(), seconds(60));
  Response response;
  ASSERT_TRUE(parse_response(reply, response));
  EXPECT_EQ(std::pair(static_cast<Rcode>(response.rcode), response.records.size()), kOneAnswer);
  EXPECT_EQ(silent.asked(), 1);
  EXPECT_EQ(counters().forwarder.hedged, 2U);
  strand_.call([&] { clock_.held.reset(); });
  set_upstreams({dead, good.address()});
  const Fd tcp = one_->connect(SOCK_STREAM, port);
  ASSERT_TRUE(write_all(tcp.get(), framed(query_packet("another.example"))));
  EXPECT_TRUE(read_framed(tcp.get()));
}

TEST_F(DnsServerTest, FollowsResolvConf) {
  // Upstreams of a resolv.conf are on port 53, where nobody listens in this namespace: what is
  // asserted is that the list is taken, dropped and taken again.
  char directory[] = "/tmp/shoalt-dns-XXXXXX";
  ASSERT_NE(mkdtemp(directory), nullptr);
  const std::string path = std::string(directory) + "/resolv.conf";
  std::ofstream(path) << "nameserver 127.0.0.11\n";
  strand_.call([&] { server_->follow_resolv_conf(path); });
  const uint16_t port = serve("s1", *one_, "a");
  EXPECT_EQ(ask(*one_, port, "foreign.example"), kServFail);
  EXPECT_EQ(counters().forwarder.hedged, 0U);
  std::ofstream(path) << "nameserver 127.0.0.53\nnameserver 127.0.0.54\n";
  const auto deadline = steady_clock::now() + seconds(10);
  while (counters().forwarder.hedged == 0 && steady_clock::now() < deadline) {
    EXPECT_EQ(ask(*one_, port, "foreign.example"), kServFail);
  }
  EXPECT_GT(counters().forwarder.hedged, 0U) << "the second of two refusing upstreams was asked";
  std::filesystem::remove_all(directory);
}

TEST_F(DnsServerTest, AForeignFloodHurtsNobody) {
  FakeUpstream silent([](const Query&) { return std::nullopt; });
  set_upstreams({silent.address()});
  const uint16_t port1 = serve("s1", *one_, "a");
  const uint16_t port2 = serve("s2", *two_, "b");
  const Fd flood = one_->connect(SOCK_DGRAM, port1);
  for (int i = 0; i < 3000; ++i) {
    const Bytes query = query_packet("n" + std::to_string(i) + ".example");
    send(flood.get(), query.data(), query.size(), MSG_NOSIGNAL);
  }
  EXPECT_EQ(ask(*one_, port1, "web"), kOneAnswer);
  EXPECT_EQ(ask(*two_, port2, "web"), kOneAnswer);
  const DnsCounters seen = counters();
  EXPECT_GT(seen.forwarder.refused_sandbox_bound, 1000U);
  EXPECT_EQ(seen.forwarder.refused_total_bound, 0U);
}

}  // namespace
}  // namespace shoal::worker::dns
