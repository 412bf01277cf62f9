// Nodes that agree on their keys by themselves and carry an encrypted overlay: real traffic, new
// keys under it, a node that is removed, one that is killed and comes back.
#include "vxlan/crypt/node_tunnel.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <set>
#include <thread>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"

namespace shoal::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using vxlan::kTunnelPort;
using vxlan::NodeTunnel;

constexpr Vni kVni{4097};

// Hosts that each have a namespace e<host> with a TAP device of the overlay. Identities and MAC
// addresses are those of tests/bench/tunnel.
class NodeTunnelTest : public ::testing::Test {
 protected:
  explicit NodeTunnelTest(int hosts = 2) : lab_(hosts), hosts_(hosts) {}

  static vxlan::KeyPair identity(int host) {
    crypto::Key secret{};
    secret.fill(static_cast<uint8_t>(host));
    return vxlan::KeyPair::from_secret(secret);
  }
  Ip vtep(int host) const {
    return ip((underlay_ == Family::kV4 ? "192.168.90.1" : "fd90::1") + std::to_string(host));
  }
  static Mac mac(int host) { return Mac({2, 0, 0, 0, 0x77, static_cast<uint8_t>(host)}); }
  static Ip inner(int host) { return ip("10.0.1." + std::to_string(host)); }
  const vxlan::NamespaceFd& inside(int host) { return lab_.space("e" + std::to_string(host)); }

  void start(int host, Duration rekey = vxlan::KeyExchange::kRekey) {
    NodeTunnel::Options options;
    options.identity = identity(host);
    options.local = {vtep(host), kTunnelPort};
    options.lanes = 2;
    options.rekey = rekey;
    auto started = NodeTunnel::start(lab_.space(lab_.host_name(host)), options);
    ASSERT_TRUE(started) << started.error().message;
    nodes_[host] = *std::move(started);
  }
  void attach(int host, bool ipv6 = true) {
    const std::string number = std::to_string(host);
    const std::string space = "e" + number;
    lab_.add_namespace(space);
    // A device with IPv6 sends multicast frames as soon as it is up.
    if (!ipv6) lab_.in(space, "sysctl -qw net.ipv6.conf.default.disable_ipv6=1");
    const Status made = nodes_[host]->add_network(kVni, lab_.space(space), "tap0",
                                                  NodeTunnel::mtu(1500, underlay_));
    ASSERT_TRUE(made) << made.error().message;
    lab_.in(space, "ip link set tap0 address " + mac(host).str());
    lab_.in(space, "ip addr add 10.0.1." + number + "/24 dev tap0");
    if (ipv6) lab_.in(space, "ip addr add fd01::" + number + "/64 dev tap0 nodad");
  }
  // All hosts know each other, but those that are left out.
  void meet(int host, const std::set<int>& without = {}) {
    std::vector<vxlan::TunnelPeer> peers;
    NodeTunnel::Forwarding forwarding;
    for (int other = 1; other <= hosts_; ++other) {
      if (other == host || without.contains(other)) continue;
      const vxlan::PublicKey key = identity(other).public_key;
      peers.push_back({key, HostPort{vtep(other), kTunnelPort}, {}});
      forwarding.peers.insert(key);
      forwarding.hosts[mac(other)] = key;
    }
    nodes_[host]->set_peers(std::move(peers));
    nodes_[host]->set_forwarding(kVni, std::move(forwarding));
  }
  void connect(Family underlay = Family::kV4, Duration rekey = vxlan::KeyExchange::kRekey) {
    underlay_ = underlay;
    for (int host = 1; host <= hosts_; ++host) start(host, rekey);
    for (int host = 1; host <= hosts_; ++host) attach(host);
    for (int host = 1; host <= hosts_; ++host) meet(host);
  }

  Lab lab_;
  const int hosts_;
  Family underlay_ = Family::kV4;
  std::map<int, std::unique_ptr<NodeTunnel>> nodes_;
};

class NodeTunnelTraffic : public NodeTunnelTest, public ::testing::WithParamInterface<Family> {};

TEST_P(NodeTunnelTraffic, ComesUpByHandshakesAlone) {
  connect(GetParam());
  EXPECT_TRUE(ping(inside(1), inner(2))) << "also the first one";
  EXPECT_TRUE(ping(inside(2), ip("fd01::1")));
  EXPECT_TRUE(ping(inside(1), inner(2), NodeTunnel::mtu(1500, underlay_)));
  for (const Ip& target : {inner(2), ip("fd01::2")}) {
    TcpFlow flow(inside(1), inside(2), target);
    for (int i = 0; i < 8; ++i) ASSERT_TRUE(flow.carry(4U << 20));
  }
  EXPECT_TRUE(eventually([&] { return nodes_[2]->status().peers.at(0).keys_since.has_value(); }));
  vxlan::TunnelStatus status = nodes_[2]->status();
  EXPECT_EQ(status.peers[0].key, identity(1).public_key);
  EXPECT_EQ(status.peers[0].address, (HostPort{vtep(1), kTunnelPort}));
  EXPECT_GT(status.peers[0].bytes_received, 64U << 20);
  EXPECT_GT(status.peers[0].packets_received, (64U << 20) / 1500);
  for (const char* reason : {"forged", "replayed", "malformed", "foreign", "handshake_forged"}) {
    EXPECT_EQ(status.dropped.at(reason), 0U) << reason;
  }
}

INSTANTIATE_TEST_SUITE_P(Underlay, NodeTunnelTraffic, ::testing::Values(Family::kV4, Family::kV6),
                         [](const auto& info) {
                           return info.param == Family::kV4 ? "V4Underlay" : "V6Underlay";
                         });

TEST_F(NodeTunnelTest, ANodeBehindNatIsReachedOnceItHasCalled) {
  // As its router would: it is seen under another address and port, and nobody gets in unasked.
  lab_.in("h2", "ip addr add 192.168.90.99/24 dev eth0");
  lab_.in("h2",
          "nft 'table ip router { chain out { type nat hook postrouting priority 100; "
          "meta l4proto udp snat to 192.168.90.99:20000-30000; }; "
          "chain in { type filter hook input priority 0; ct state new drop; }; }'");
  connect(Family::kV4, seconds(1));
  ASSERT_TRUE(eventually([&] { return ping(inside(1), inner(2)); }));
  TcpFlow flow(inside(1), inside(2), inner(2));
  std::set<std::optional<WallTime>> keys;
  EXPECT_TRUE(eventually(
      [&] {
        EXPECT_TRUE(flow.carry(100'000));
        keys.insert(nodes_[1]->status().peers.at(0).keys_since);
        return keys.size() > 3;
      },
      seconds(30)));
  EXPECT_EQ(nodes_[1]->status().peers.at(0).address->ip, ip("192.168.90.99"));
}

TEST_F(NodeTunnelTest, WhoAnsweredOnceAndDoesNoMoreIsKnown) {
  connect();
  const auto is_silent = [&] {
    return nodes_[1]->status().peers.at(0).unanswered_since.has_value();
  };
  ASSERT_TRUE(ping(inside(1), inner(2)));
  EXPECT_TRUE(eventually([&] { return !is_silent(); }));
  lab_.in("h2", "nft 'table ip closed { chain in { type filter hook input priority 0; drop; }; }'");
  nodes_[1]->renew({identity(2).public_key});
  EXPECT_TRUE(eventually(is_silent));
  lab_.in("h2", "nft delete table ip closed");
  EXPECT_TRUE(eventually([&] { return !is_silent(); }, seconds(30)));
}

TEST_F(NodeTunnelTest, InALargeNetworkOnlyFramesStartHandshakes) {
  start(1);
  start(2);
  // Host 1 has no device, and host 2 has no IPv6, so no frame leaves unasked.
  attach(2, /*ipv6=*/false);
  std::vector<vxlan::TunnelPeer> peers;
  NodeTunnel::Forwarding forwarding;
  for (int other = 3; peers.size() < NodeTunnel::kMaxPrepared; ++other) {
    const auto closed = static_cast<uint16_t>(kTunnelPort + other);
    peers.push_back({identity(other).public_key, HostPort{vtep(1), closed}, {}});
  }
  peers.push_back({identity(1).public_key, HostPort{vtep(1), kTunnelPort}, {}});
  for (const vxlan::TunnelPeer& peer : peers) forwarding.peers.insert(peer.key);
  forwarding.hosts[mac(1)] = identity(1).public_key;
  nodes_[1]->set_peers({{identity(2).public_key, HostPort{vtep(2), kTunnelPort}, {}}});
  nodes_[2]->set_peers(peers);
  nodes_[2]->set_forwarding(kVni, forwarding);
  const auto called = [&] { return nodes_[2]->unanswered(SystemClock().now()).size(); };
  EXPECT_EQ(called(), 0U);

  lab_.in("e2", "ip neigh add 10.0.1.1 dev tap0 lladdr " + mac(1).str());
  ping(inside(2), inner(1), 84, milliseconds(1));
  EXPECT_TRUE(eventually([&] { return nodes_[2]->status().handshakes == 1 && called() == 0; }))
      << nodes_[2]->status().handshakes << " handshakes, " << called() << " unanswered";

  forwarding.peers.erase(identity(1).public_key);
  nodes_[2]->set_forwarding(kVni, forwarding);
  EXPECT_GE(called(), vxlan::KeyExchange::kMaxStarting);
}

TEST_F(NodeTunnelTest, APeerThatHasLeftAnOverlayIsRefusedUntilItReturns) {
  connect();
  const auto passes = [&] { return ping(inside(1), inner(2), 84, milliseconds(300)); };
  ASSERT_TRUE(eventually(passes));
  nodes_[2]->change_peers(kVni, {.removed = {identity(1).public_key}});
  EXPECT_TRUE(eventually([&] { return !passes(); }));
  nodes_[2]->change_peers(kVni, {.added = {identity(1).public_key}});
  EXPECT_TRUE(eventually(passes));
}

TEST_F(NodeTunnelTest, NewKeysUnderTrafficCutNoConnection) {
  connect(Family::kV4, seconds(1));
  TcpFlow flow(inside(1), inside(2), inner(2));
  std::set<WallTime> keys;
  const auto end = std::chrono::steady_clock::now() + seconds(6);
  while (std::chrono::steady_clock::now() < end) {
    ASSERT_TRUE(flow.carry(1U << 20));
    const auto since = nodes_[1]->status().peers.at(0).keys_since;
    if (since) keys.insert(*since);
  }
  EXPECT_GE(keys.size(), 4U);
}

class ThreeNodes : public NodeTunnelTest {
 protected:
  ThreeNodes() : NodeTunnelTest(3) {}
};

TEST_F(ThreeNodes, EachReachesEachAndWhoIsRemovedIsSilentAtOnce) {
  connect();
  for (const auto& [from, to] : {std::pair(1, 2), {2, 3}, {3, 1}}) {
    EXPECT_TRUE(ping(inside(from), inner(to))) << from << " to " << to;
  }
  // What host 1 says to host 3 is counted on the way, from the moment that it is told.
  meet(1, {3});
  lab_.in("fabric",
          "nft 'table bridge watch { chain forward { type filter hook forward priority 0; "
          "ip saddr 192.168.90.11 ip daddr 192.168.90.13 udp dport 7947 counter; }; }'");
  const uint64_t unknown = nodes_[1]->status().dropped.at("unknown_session");
  EXPECT_FALSE(ping(inside(1), inner(3), 84, milliseconds(200)));
  EXPECT_FALSE(ping(inside(3), inner(1), 84, milliseconds(200)));
  EXPECT_GT(nodes_[1]->status().dropped.at("unknown_session"), unknown) << "3 did try";
  EXPECT_NE(lab_.in("fabric", "nft list table bridge watch").find("packets 0 bytes 0"),
            std::string::npos);
  EXPECT_EQ(nodes_[1]->status().peers.size(), 1U);
  EXPECT_TRUE(ping(inside(1), inner(2)));
  EXPECT_TRUE(ping(inside(3), inner(2)));
  meet(1);
  EXPECT_TRUE(eventually([&] { return ping(inside(1), inner(3)); })) << "and may come back";
}

// Host 1's end is a process of its own. Its device is a port of a bridge, as on any host.
class Restart : public NodeTunnelTest {
 protected:
  void TearDown() override { kill_node(); }

  void build() {
    lab_.add_namespace("o1");
    lab_.add_namespace("e1");
    lab_.in("o1", "ip link add br0 type bridge mcast_snooping 0");
    lab_.in("o1", "ip link set br0 up");
    lab_.in("o1", "ip link add port type veth peer name eth0 netns " + lab_.path("e1"));
    lab_.in("o1", "ip link set port master br0 up");
    lab_.in("e1", "ip link set eth0 address " + mac(1).str() + " mtu 1430 up");
    lab_.in("e1", "ip addr add 10.0.1.1/24 dev eth0");
  }
  void start_node() {
    int out[2];
    ASSERT_EQ(pipe2(out, O_CLOEXEC), 0);
    int in[2];
    ASSERT_EQ(pipe2(in, O_CLOEXEC), 0);
    const std::string underlay = lab_.path("h1");
    const std::string overlay = lab_.path("o1");
    const std::string local = HostPort{vtep(1), kTunnelPort}.str();
    const std::string peer = HostPort{vtep(2), kTunnelPort}.str();
    child_ = fork();
    if (child_ == 0) {
      dup2(in[0], 0);
      dup2(out[1], 1);
      execl(SHOAL_TUNNEL_NODE, "tunnel_node", "1", underlay.c_str(), local.c_str(), peer.c_str(),
            overlay.c_str(), "tap0", "2", nullptr);
      _exit(127);
    }
    close(out[1]);
    close(in[0]);
    input_ = vxlan::UniqueFd(in[1]);
    const vxlan::UniqueFd output(out[0]);
    char ready[6] = {};
    ASSERT_EQ(read(output.get(), ready, 6), 6) << "it says why on standard error";
  }
  void kill_node() {
    if (child_ <= 0) return;
    kill(child_, SIGKILL);
    waitpid(std::exchange(child_, 0), nullptr, 0);
  }

  pid_t child_ = 0;
  vxlan::UniqueFd input_;
};

TEST_F(Restart, AKilledProcessIsFollowedByOneThatCarriesOn) {
  build();
  start(2);
  attach(2);
  meet(2);
  start_node();
  lab_.in("o1", "ip link set tap0 master br0");
  ASSERT_TRUE(eventually([&] { return ping(inside(1), inner(2)); }));

  // Sends all the time, and gives up when nothing was acknowledged for two seconds.
  TcpFlow flow(inside(1), inside(2), inner(2));
  std::atomic<bool> stop = false;
  std::atomic<uint64_t> carried = 0;
  std::thread stream([&] {
    while (!stop && flow.carry(1U << 20)) ++carried;
  });
  for (int i = 0; i < 3; ++i) {
    uint64_t before = carried;
    EXPECT_TRUE(eventually([&] { return carried > before + 2; }));
    kill_node();
    EXPECT_NE(lab_.in("o1", "ip link show master br0").find("tap0"), std::string::npos);
    start_node();
    before = carried;
    EXPECT_TRUE(eventually([&] { return carried > before + 2; })) << "after restart " << i;
  }
  stop = true;
  stream.join();
  EXPECT_TRUE(flow.carry(1U << 20)) << "the same connection";
}

}  // namespace
}  // namespace shoal::testing
