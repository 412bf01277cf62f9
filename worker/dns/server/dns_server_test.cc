// The server in real, throw-away namespaces, asked by dig and by a client of our own.
#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <map>
#include <set>

#include "worker/dns/server/server_fixture.h"

namespace shoal::worker::dns {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using std::chrono::steady_clock;
using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(DnsServerTest, DigGetsLocalNames) {
  const uint16_t port = serve("s1", *one_, "a");
  for (const char* mode : {"", "+tcp", "+noedns", "+bufsize=512", "+dnssec", "+nocookie +tcp"}) {
    EXPECT_EQ(dig(*one_, port, std::string("+short web A ") + mode), "10.0.0.2\n") << mode;
    EXPECT_EQ(dig(*one_, port, std::string("+short WEB.anet AAAA ") + mode), "fd00::2\n") << mode;
  }
  EXPECT_EQ(dig(*one_, port, "+short -x 10.0.0.2"), "web.anet.\n");
  EXPECT_EQ(dig(*one_, port, "+short -x fd00::2"), "web.anet.\n");
  const std::string empty = dig(*one_, port, "web MX");
  EXPECT_THAT(empty, HasSubstr("status: NOERROR"));
  EXPECT_THAT(empty, HasSubstr("ANSWER: 0"));
  EXPECT_THAT(dig(*one_, port, "+edns=7 +noednsneg web"), HasSubstr("status: BADVERS"));
  EXPECT_THAT(dig(*one_, port, "+opcode=notify web"), HasSubstr("status: NOTIMP"));
  EXPECT_THAT(dig(*one_, port, "CH TXT version.bind"), HasSubstr("status: REFUSED"));
}

TEST_F(DnsServerTest, SandboxesSeeTheirNetworksOnly) {
  const uint16_t port1 = serve("s1", *one_, "a");
  const uint16_t port2 = serve("s2", *two_, "b");
  EXPECT_EQ(dig(*one_, port1, "+short web"), "10.0.0.2\n");
  EXPECT_EQ(dig(*two_, port2, "+short web"), "10.0.1.2\n");
  EXPECT_EQ(ask(*two_, port2, "web.anet"), kServFail) << "no upstream, and not its network";
  const Status updated = strand_.call([&] {
    return server_->update("s2", {NetworkId("a"), NetworkId("b")}, true);
  });
  EXPECT_TRUE(updated.ok());
  EXPECT_EQ(dig(*two_, port2, "+short web"), "10.0.0.2\n");
  EXPECT_EQ(dig(*two_, port2, "+short web.bnet"), "10.0.1.2\n");
}

TEST_F(DnsServerTest, LifeCycleErrors) {
  serve("s1", *one_, "a");
  const auto again = strand_.call([&] { return server_->serve("s1", {}, {}, true); });
  ASSERT_FALSE(again.ok());
  EXPECT_EQ(again.error().code, ErrorClass::kAlreadyExists);
  const auto bad = open_resolver_sockets(-1);
  ASSERT_FALSE(bad.ok());
  EXPECT_EQ(bad.error().code, ErrorClass::kInternal);
  const auto missing = strand_.call([&] { return server_->update("s9", {}, true); });
  EXPECT_EQ(missing.error().code, ErrorClass::kNotFound);
  const auto unknown = strand_.call([&] { return server_->configure("s9", {}); });
  EXPECT_EQ(unknown.error().code, ErrorClass::kNotFound);
  strand_.call([&] { server_->stop("s9"); });
}

// An endpoint that forwards to us what we ask it: each question goes round until the bound of its
// namespace, and ends.
TEST_F(DnsServerTest, GarbageChangesNothing) {
  FakeUpstream upstream(address_answer);
  set_upstreams({upstream.address()});
  const uint16_t port = serve("s1", *one_, "a");
  const Fd fd = one_->connect(SOCK_DGRAM, port);
  SeededRng rng(11);
  const Bytes good = query_packet("web", rr::kA, true);
  for (int i = 0; i < 20000; ++i) {
    Bytes packet = good;
    if (rng.below(2) == 0) {
      packet.resize(rng.below(2000));
      rng.fill(packet);
    }
    for (uint64_t n = rng.below(4); n > 0 && !packet.empty(); --n) {
      packet[rng.below(packet.size())] = static_cast<uint8_t>(rng.next());
    }
    send(fd.get(), packet.data(), packet.size(), MSG_NOSIGNAL);
  }
  EXPECT_EQ(ask(*one_, port, "web"), kOneAnswer);
  const DnsCounters seen = counters();
  EXPECT_GT(seen.resolver.dropped_not_a_query, 100U);
  EXPECT_GT(seen.resolver.refused, 100U);
}

// Batches of replies of many sizes to many clients, each of which wants its own, whole.
TEST_F(DnsServerTest, EveryClientOfABurstGetsItsOwnReplies) {
  constexpr int kClients = 5;
  constexpr int kRounds = 30;
  std::vector<std::string> names;
  for (int i = 1; i <= 12; ++i) names.push_back(std::string(static_cast<size_t>(i), 'x'));
  upsert("a", "server", {"10.0.0.77"}, names);
  for (int i = 0; i < 40; ++i)
    upsert("a", "w" + std::to_string(i), {"10.0.2." + std::to_string(i)}, {"many"});
  names.emplace_back("many");
  const uint16_t port = serve("s1", *one_, "a");
  std::vector<Fd> clients;
  for (int i = 0; i < kClients; ++i) clients.push_back(one_->connect(SOCK_DGRAM, port));
  SeededRng rng(5);
  for (int round = 0; round < kRounds; ++round) {
    std::vector<std::map<uint16_t, std::string>> asked(kClients);
    // On the strand, so that all of them wait there together.
    strand_.call([&] {
      for (uint16_t id = 0; id < 120; ++id) {
        const size_t client = rng.below(kClients);
        const std::string& name = names[rng.below(names.size())];
        const Bytes query = query_packet(name, rr::kA, true, id);
        ASSERT_EQ(send(clients[client].get(), query.data(), query.size(), 0),
                  static_cast<ssize_t>(query.size()));
        asked[client][id] = name;
      }
    });
    for (size_t client = 0; client < kClients; ++client) {
      while (!asked[client].empty()) {
        const Bytes reply = receive(clients[client].get(), seconds(10));
        Response response;
        ASSERT_TRUE(parse_response(reply, response)) << reply.size() << " bytes";
        const auto found = asked[client].find(response.id);
        ASSERT_NE(found, asked[client].end());
        EXPECT_EQ(response.question.name.text(), found->second);
        EXPECT_EQ(response.records.size(), found->second == "many" ? 41U : 2U);  // and OPT
        asked[client].erase(found);
      }
    }
  }
}

TEST_F(DnsServerTest, TcpPipelinesAndAnswersAfterHalfClose) {
  FakeUpstream upstream(address_answer);
  set_upstreams({upstream.address()});
  const uint16_t port = serve("s1", *one_, "a");
  const Fd fd = one_->connect(SOCK_STREAM, port);
  Bytes all;
  constexpr int kQueries = 100;
  for (int i = 0; i < kQueries; ++i) {
    // Every tenth is foreign and answered later.
    const std::string name = i % 10 == 0 ? "n" + std::to_string(i) + ".example" : "web";
    const Bytes one = framed(query_packet(name, rr::kA, false, static_cast<uint16_t>(i)));
    all.insert(all.end(), one.begin(), one.end());
  }
  // Cut in the middle of a message.
  ASSERT_TRUE(write_all(fd.get(), Bytes(all.begin(), all.begin() + 31)));
  ASSERT_TRUE(write_all(fd.get(), Bytes(all.begin() + 31, all.end())));
  shutdown(fd.get(), SHUT_WR);
  std::set<uint16_t> ids;
  while (const auto reply = read_framed(fd.get())) {
    Response response;
    ASSERT_TRUE(parse_response(*reply, response));
    EXPECT_EQ(response.records.size(), 1U);
    ids.insert(response.id);
  }
  EXPECT_EQ(ids.size(), static_cast<size_t>(kQueries));
}

TEST_F(DnsServerTest, TcpIsBounded) {
  const uint16_t port = serve("s1", *one_, "a");
  std::vector<Fd> held;
  for (size_t i = 0; i < DnsServer::kMaxTcpConnections; ++i) {
    held.push_back(one_->connect(SOCK_STREAM, port));
    ASSERT_TRUE(write_all(held.back().get(), framed(query_packet("web"))));
    ASSERT_TRUE(read_framed(held.back().get()));
  }
  const Fd more = one_->connect(SOCK_STREAM, port);
  write_all(more.get(), framed(query_packet("web")));
  EXPECT_FALSE(read_framed(more.get()));
  EXPECT_EQ(counters().listeners.tcp_connections_refused, 1U);

  ASSERT_TRUE(write_all(held[0].get(), {0, 3, 1, 2, 3}));
  EXPECT_FALSE(read_framed(held[0].get())) << "a message shorter than a header ends it";
  ASSERT_TRUE(write_all(held[1].get(), {0xff, 0xff}));
  EXPECT_FALSE(read_framed(held[1].get())) << "nor is 64 KiB a query";
  EXPECT_EQ(counters().listeners.tcp_protocol_errors, 2U);
  EXPECT_TRUE(write_all(held[2].get(), framed(query_packet("web"))));
  EXPECT_TRUE(read_framed(held[2].get()));

  // Half a message is idleness as well; the byte does not renew the time.
  ASSERT_TRUE(write_all(held[3].get(), {0}));
  pollfd wanted{held[3].get(), POLLIN, 0};
  ASSERT_EQ(poll(&wanted, 1, 20000), 1);
  EXPECT_TRUE(receive(held[3].get(), milliseconds(100)).empty());
  EXPECT_GT(counters().listeners.tcp_idle_closed, 0U);
}

TEST_F(DnsServerTest, AnAliasTooLargeForUdpIsTruncatedAndWholeOverTcp) {
  for (int i = 0; i < 100; ++i) {
    upsert("a", "w" + std::to_string(i), {"10.0.2." + std::to_string(i)}, {"many"});
  }
  const uint16_t port = serve("s1", *one_, "a");
  const std::string ignored_tc = dig(*one_, port, "+noedns +ignore many");
  EXPECT_THAT(ignored_tc, HasSubstr(" tc "));
  EXPECT_THAT(ignored_tc, HasSubstr("ANSWER: 30"));
  EXPECT_THAT(dig(*one_, port, "+noedns many"), HasSubstr("ANSWER: 100"));
  EXPECT_THAT(dig(*one_, port, "+bufsize=4096 many"), Not(HasSubstr(" tc ")));
}

TEST_F(DnsServerTest, StopLetsTheNamespaceGo) {
  const uint16_t port = serve("s1", *one_, "a");
  Fd open = one_->connect(SOCK_STREAM, port);
  ASSERT_TRUE(write_all(open.get(), framed(query_packet("web"))));
  ASSERT_TRUE(read_framed(open.get()));
  FakeUpstream silent([](const Query&) { return std::nullopt; });
  set_upstreams({silent.address()});
  ASSERT_TRUE(write_all(open.get(), framed(query_packet("foreign.example"))));
  // A device of the namespace disappears from its peer's with it.
  const std::string made =
      shell("ip link add shoalt0 type veth peer name eth0 netns " + one_->path());
  ASSERT_EQ(made, "");
  strand_.call([&] { server_->stop("s1"); });
  EXPECT_TRUE(receive(open.get(), milliseconds(5000)).empty()) << "closed";
  one_->run([&] {
    const Fd udp(socket(AF_INET, SOCK_DGRAM, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(0x7f00000b);
    EXPECT_EQ(bind(udp.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  });
  open = Fd();
  one_->close();
  const auto deadline = steady_clock::now() + seconds(10);
  while (shell("ip link show shoalt0").find("exit") != 0 && steady_clock::now() < deadline) {
    std::this_thread::yield();
  }
  EXPECT_THAT(shell("ip link show shoalt0"), HasSubstr("does not exist"));
}

}  // namespace
}  // namespace shoal::worker::dns
