// What happens to the policy table and to open flows when a policy changes, the daemon restarts, or
// another process changes the table.
#include <gmock/gmock.h>

#include "tests/netns/policy_lab.h"
#include "vxlan/filter/elements.h"
#include "vxlan/filter/nft_encode.h"
#include "vxlan/filter/policy_table.h"

namespace shoal::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class PolicyChanges : public PolicyLab {
 protected:
  struct Connection {
    vxlan::UniqueFd client, server;

    bool works() const {
      return send(client.get(), "x", 1, MSG_NOSIGNAL) == 1 && receives_datagram(server) &&
             send(server.get(), "x", 1, MSG_NOSIGNAL) == 1 && receives_datagram(client);
    }
    bool was_reset() const {
      char byte = 0;
      return is_ready(client, POLLIN, 5000) && recv(client.get(), &byte, 1, 0) < 0 &&
             errno == ECONNRESET;
    }
  };

  // The listening socket is closed again.
  Connection open(int from, int to, const Ip& address, uint16_t port) {
    const vxlan::UniqueFd listener = bound_socket(space(to), address, port, SOCK_STREAM);
    listen(listener.get(), 1);
    Connection out{open_socket(space(from), address, SOCK_STREAM | SOCK_NONBLOCK, 0)};
    SocketAddress target = to_sockaddr(address, port);
    EXPECT_TRUE(connect(out.client.get(), target.get(), target.size) == 0 || errno == EINPROGRESS);
    EXPECT_TRUE(is_ready(listener, POLLIN, 5000));
    out.server = vxlan::UniqueFd(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    return out;
  }
  void track_connections(int number) {
    in(number,
       "nft 'add table inet t; add chain inet t c { type filter hook input priority 0; }; "
       "add rule inet t c ct state new'");
  }
  void restart() {
    for (int number = kServer; number <= kRemoteOther; ++number) {
      topology_.endpoint(id(number)).established = true;
    }
    planes_.erase(1);
  }
};

TEST_F(PolicyChanges, AChangeEndsTheConnectionsThatItForbidsAndNoOthers) {
  apply();
  EXPECT_THAT(run_nft("list tables"), Not(HasSubstr("shoal-policy")));
  const Connection kept = open(kRemoteFriend, kServer, v4(kServer), 80);
  const Connection later = open(kLocalFriend, kServer, v6(kServer), 80);
  const Connection wrong_port = open(kRemoteFriend, kServer, v6(kServer), 81);
  const Connection wrong_peer = open(kRemoteOther, kServer, v4(kServer), 80);
  const Connection outgoing = open(kServer, kRemoteOther, v4(kRemoteOther), 80);
  set_policy(kLocalFriend, {.restricted = true});
  set_policy(kRemoteFriend, {.restricted = true});
  vxlan::EndpointPolicy policy = friends_at({{IPPROTO_TCP, 80, 80}});
  policy.audit = true;
  enforce(policy);
  EXPECT_TRUE(wrong_peer.works());

  policy.audit = false;
  enforce(policy);
  EXPECT_TRUE(wrong_port.was_reset());
  EXPECT_TRUE(wrong_peer.was_reset());
  EXPECT_TRUE(later.works());

  policy.rules[0].peers = {peer(kRemoteFriend)};
  enforce(policy);
  EXPECT_TRUE(later.was_reset());
  EXPECT_TRUE(kept.works());
  EXPECT_TRUE(outgoing.works());
  EXPECT_TRUE(eventually([&] {
    return run_nft("list set bridge shoal-policy revoked6").find("elements") == std::string::npos;
  }));

  policies_.by_endpoint.clear();
  apply();
  EXPECT_THAT(run_nft("list tables"), Not(HasSubstr("shoal-policy")));
  EXPECT_TRUE(kept.works());
}

// The server has no socket with the connection's port, so only the table can end it.
TEST_F(PolicyChanges, AConnectionWithoutASocketToAbortIsBlockedInBothDirections) {
  enforce(friends_at({}));
  in(kServer,
     "nft 'add table ip t; add chain ip t c { type nat hook prerouting priority 0; }; "
     "add rule ip t c tcp dport 80 dnat to 10.0.1.1:50000'");
  const auto listener = bound_socket(space(kServer), v4(kServer), 50000, SOCK_STREAM);
  listen(listener.get(), 1);
  Connection flow{open_socket(space(kLocalFriend), v4(kServer), SOCK_STREAM, 0)};
  SocketAddress target = to_sockaddr(v4(kServer), 80);
  ASSERT_EQ(connect(flow.client.get(), target.get(), target.size), 0);
  ASSERT_TRUE(is_ready(listener, POLLIN, 5000));
  flow.server = vxlan::UniqueFd(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  enforce(friends_at({{IPPROTO_TCP, 50000, 50000}}));
  for (const auto* fd : {&flow.client, &flow.server}) ASSERT_EQ(send(fd->get(), "x", 1, 0), 1);
  EXPECT_FALSE(receives_datagram(flow.server, 100));
  EXPECT_FALSE(receives_datagram(flow.client, 0));
}

TEST_F(PolicyChanges, RepliesToAForbiddenUdpClientDoNotKeepItsFlowOpen) {
  apply();
  track_connections(kServer);
  const auto server = bound_socket(space(kServer), v4(kServer), 53, SOCK_DGRAM);
  const auto asker = bound_socket(space(kServer), v4(kServer), 40000, SOCK_DGRAM);
  std::map<int, vxlan::UniqueFd> clients;
  for (const int number : {kLocalFriend, kLocalOther}) {
    clients[number] = bound_socket(space(number), v4(number), 7, SOCK_DGRAM);
    send_datagram(clients[number], v4(kServer), 53);
    ASSERT_TRUE(receives_datagram(server));
  }
  send_datagram(asker, v4(kLocalOther), 7);
  ASSERT_TRUE(receives_datagram(clients[kLocalOther]));
  const auto exchanges = [&](int number) {
    send_datagram(server, v4(number), 7);
    send_datagram(clients[number], v4(kServer), 53);
    // This reply belongs to a flow from before the policy, and arrives after the others.
    send_datagram(clients[kLocalOther], v4(kServer), 40000);
    EXPECT_TRUE(receives_datagram(asker));
    return receives_datagram(server, 50) + receives_datagram(clients[number], 50);
  };
  enforce(friends_at({{IPPROTO_UDP, 53, 53}}));
  EXPECT_EQ(exchanges(kLocalOther), 0);
  EXPECT_EQ(exchanges(kLocalFriend), 2);
  enforce({.restricted = true});
  EXPECT_EQ(exchanges(kLocalFriend), 0);
  enforce(friends_at({}));
  EXPECT_EQ(exchanges(kLocalFriend), 2);
}

TEST_F(PolicyChanges, ARestartedDaemonKeepsTheRulesUntilThePolicyIsConfirmed) {
  enforce(friends_at({{IPPROTO_TCP, 80, 80}}));
  const Connection flow = open(kLocalFriend, kServer, v4(kServer), 80);
  EXPECT_FALSE(reaches(kLocalOther, v4(kServer), SOCK_STREAM, 81));
  const auto current = policies_;
  restart();
  policies_ = {};
  EXPECT_EQ(pass(1).ops, 0U);
  set_policy(kServer, {.restricted = true, .rules = {{{peer(kLocalOther)}, {}}}});
  EXPECT_EQ(pass(1).ops, 0U);
  policies_.by_endpoint[id(kServer)] = nullptr;
  policies_.confirmed = true;
  EXPECT_FALSE(pass(1).failed());
  EXPECT_FALSE(reaches(kLocalOther, v4(kServer), SOCK_STREAM, 81));
  policies_ = current;
  EXPECT_EQ(pass(1).ops, 0U);
  EXPECT_EQ(count(vxlan::FlowVerdict::kDenied, 81), 2U);
  EXPECT_TRUE(flow.works());

  restart();
  enforce({.restricted = true});
  EXPECT_TRUE(flow.was_reset());
}

TEST_F(PolicyChanges, DamageToTheTableIsRepaired) {
  enforce(friends_at({{IPPROTO_TCP, 80, 80}, {IPPROTO_TCP, 256, 511}}));
  for (const char* damage :
       {"flush ruleset", "flush table bridge shoal-policy", "flush set bridge shoal-policy guarded",
        "flush map bridge shoal-policy peers4"}) {
    run_nft(damage);
    EXPECT_TRUE(eventually([&] {
      const std::string listed = run_nft("list ruleset");
      return listed.find("@guarded") != listed.npos && listed.find("10.0.1.4 :") != listed.npos &&
             run_nft("list set bridge shoal-policy guarded").find("elements") != listed.npos;
    })) << damage;
    EXPECT_FALSE(reaches(kLocalOther, v4(kServer), SOCK_STREAM, 80)) << damage;
    EXPECT_TRUE(reaches(kRemoteFriend, v4(kServer), SOCK_STREAM, 300)) << damage;
  }
}

TEST_F(PolicyChanges, AnEndpointGetsNoPortUntilItsRulesAreInstalled) {
  policies_.by_endpoint[id(kServer)] = nullptr;
  EXPECT_TRUE(pass(1).endpoint_errors.contains(id(kServer)));
  EXPECT_THAT(in(kServer, "ip link"), Not(HasSubstr("eth0")));

  // No other socket can change or delete an owned table.
  const auto overlay = vxlan::NamespaceFd::open(lab_.overlay_path(1, network_));
  std::optional owner = *vxlan::NetfilterSocket::open(*overlay);
  const vxlan::nft::Table taken{.id = vxlan::kPolicyTable, .owned = true};
  ASSERT_TRUE(owner->commit(vxlan::nft::encode({{}, {taken}}), "taken").ok());
  set_policy(kServer, friends_at({}));
  set_policy(kLocalOther, {.restricted = true});
  const worker::PassResult refused = pass(1);
  EXPECT_TRUE(refused.endpoint_errors.contains(id(kServer)));
  EXPECT_THAT(in(kServer, "ip link"), Not(HasSubstr("eth0")));
  EXPECT_THAT(in(kLocalOther, "ip link show eth0"), HasSubstr("NO-CARRIER"));

  owner.reset();
  apply();
  EXPECT_TRUE(reaches(kLocalFriend, v4(kServer), SOCK_STREAM, 80));
  EXPECT_FALSE(reaches(kLocalOther, v4(kServer), SOCK_STREAM, 80));

  topology_.remove(id(kServer));
  topology_.remove(id(kLocalOther));
  apply();
  EXPECT_THAT(run_nft("list tables"), Not(HasSubstr("shoal-policy")));
}

}  // namespace
}  // namespace shoal::testing
