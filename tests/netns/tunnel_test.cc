// The data path of the encrypted tunnel between two hosts, with keys made by hand: real traffic of
// both families over it, over both; what it does not let through; loss, new keys, strangers.
// node_tunnel_test.cc has those that agree on their keys.
#include "vxlan/crypt/tunnel.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "tests/netns/intruder.h"
#include "tests/netns/lab.h"
#include "tests/netns/probe.h"

namespace shoal::testing {
namespace {

using vxlan::Tunnel;

constexpr Vni kVni{4097};
constexpr uint16_t kPort = 7947;

// Two hosts, each with a namespace e<host> that has a TAP device of the tunnel.
class TunnelTest : public ::testing::Test {
 protected:
  void connect(Family underlay, size_t lanes = 2) {
    underlay_ = underlay;
    lanes_ = lanes;
    for (int host = 1; host <= 2; ++host) {
      vxlan::TunnelOptions options{{vtep(host), kPort}, lanes, {}};
      options.events.on_message = [this](const HostPort&, ByteView message, const auto&) {
        messages_ += message.size() == 5 ? 1 : 0;
      };
      auto started = Tunnel::start(lab_.space(lab_.host_name(host)), options);
      ASSERT_TRUE(started) << started.error().message;
      tunnels_[host] = *std::move(started);
      lab_.add_namespace(space(host));
      const size_t mtu = vxlan::tunnel_mtu(1500, underlay);
      const Status made = tunnels_[host]->add_network(kVni, lab_.space(space(host)), "tap0", mtu);
      ASSERT_TRUE(made) << made.error().message;
      const std::string number = std::to_string(host);
      lab_.in(space(host), "ip link set tap0 address " + mac(host).str());
      lab_.in(space(host), "ip addr add 10.0.1." + number + "/24 dev tap0");
      lab_.in(space(host), "ip addr add fd01::" + number + "/64 dev tap0 nodad");
      vxlan::TunnelForwarding forwarding;
      forwarding.hosts[mac(3 - host)] = 3 - host;
      forwarding.peers = {static_cast<uint32_t>(3 - host)};
      tunnels_[host]->set_forwarding(kVni, forwarding);
    }
    key(1);
  }

  // New keys for both, as a handshake would give them: all can open before any seals.
  void key(uint8_t generation) {
    for (int host = 1; host <= 2; ++host) {
      vxlan::TunnelSession session;
      session.peer = 3 - host;
      session.lanes = static_cast<uint8_t>(lanes_);
      session.receive_id = generation * 10U + host;
      session.send_id = generation * 10U + 3 - host;
      session.cipher =
          generation % 2 == 1 ? vxlan::Cipher::kAes256Gcm : vxlan::Cipher::kChaCha20Poly1305;
      session.receive_key.fill(static_cast<uint8_t>(session.receive_id));
      session.send_key.fill(static_cast<uint8_t>(session.send_id));
      const Status added = tunnels_[host]->add_session(session);
      ASSERT_TRUE(added) << added.error().message;
    }
    for (int host = 1; host <= 2; ++host) {
      tunnels_[host]->seal_with(generation * 10U + host, {vtep(3 - host), kPort});
    }
  }
  void forget(uint8_t generation) {
    for (int host = 1; host <= 2; ++host) tunnels_[host]->remove_session(generation * 10U + host);
  }

  // So many MiB from host 1 to host 2, in pieces: whoever sends gives up when nobody reads, as
  // while the reader makes room for all at once on a busy machine.
  bool carry(const Ip& to, int mebibytes) {
    TcpFlow flow(inside(1), inside(2), to);
    for (; mebibytes > 0; mebibytes -= 4) {
      if (!flow.carry(4U << 20)) return false;
    }
    return true;
  }

  Ip vtep(int host) const {
    return ip((underlay_ == Family::kV4 ? "192.168.90.1" : "fd90::1") + std::to_string(host));
  }
  static Mac mac(int host) { return Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(host)}); }
  static std::string space(int host) { return "e" + std::to_string(host); }
  const vxlan::NamespaceFd& inside(int host) { return lab_.space(space(host)); }

  Family underlay_ = Family::kV4;
  size_t lanes_ = 1;
  std::atomic<int> messages_ = 0;
  Lab lab_{2};
  std::unique_ptr<Tunnel> tunnels_[3];  // by host
};

class TunnelTraffic : public TunnelTest, public ::testing::WithParamInterface<Family> {};

TEST_P(TunnelTraffic, OfEveryKindArrives) {
  connect(GetParam());
  const size_t mtu = GetParam() == Family::kV4 ? 1430 : 1410;
  for (const std::string address : {"10.0.1.2", "fd01::2"}) {
    const Ip target = ip(address);
    EXPECT_TRUE(ping(inside(1), target)) << address;
    EXPECT_TRUE(ping(inside(1), target, mtu)) << address;
    EXPECT_FALSE(ping(inside(1), target, mtu + 1, std::chrono::milliseconds(200))) << address;
    EXPECT_TRUE(udp_echo(inside(1), inside(2), target, 9, 9)) << address;
    EXPECT_TRUE(carry(ip(address), 64)) << address;
  }
  const vxlan::TunnelCounters got = tunnels_[2]->counters();
  EXPECT_GT(got.received, (128U << 20) / mtu);
  EXPECT_EQ(got.forged + got.replayed + got.malformed + got.foreign + got.not_taken, 0U);
}

INSTANTIATE_TEST_SUITE_P(Underlay, TunnelTraffic, ::testing::Values(Family::kV4, Family::kV6),
                         [](const auto& info) {
                           return info.param == Family::kV4 ? "V4Underlay" : "V6Underlay";
                         });

// Returns the threads that run before a test starts any. ThreadSanitizer adds a thread of its own
// when the first one is created, and that thread wakes ten times a second.
std::vector<std::filesystem::path> earlier_threads() {
  std::thread([] {}).join();
  return {std::filesystem::directory_iterator("/proc/self/task"), {}};
}

// How often the other threads of this process were put on a core; nothing while one is on it.
std::optional<uint64_t> switches_of_others(const std::vector<std::filesystem::path>& ignored) {
  uint64_t all = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    if (std::ranges::find(ignored, task.path()) != ignored.end()) continue;
    std::ifstream status(task.path() / "status");
    for (std::string word; status >> word;) {
      if (word == "State:" && (status >> word) && word != "S") return std::nullopt;
      if (!word.ends_with("voluntary_ctxt_switches:")) continue;
      uint64_t count = 0;
      status >> count;
      all += count;
    }
  }
  return all;
}

TEST_F(TunnelTest, LanesLookForMoreOnlyWhileThereIsTraffic) {
  const auto ignored = earlier_threads();
  connect(Family::kV4);
  ASSERT_TRUE(carry(ip("10.0.1.2"), 16));
  EXPECT_TRUE(eventually([&ignored] {
    const std::optional<uint64_t> before = switches_of_others(ignored);
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    return before > 0U && before == switches_of_others(ignored);
  })) << "they sleep";
}

TEST_F(TunnelTest, OnePacketInAHundredLostIsWhatTcpIsMadeFor) {
  connect(Family::kV4);
  // Packets are lost one by one, as on a wire: not the 64 KB that namespaces hand each other.
  lab_.in("h1", "ethtool -K eth0 tx-udp-segmentation off");
  lab_.in("fabric",
          "nft 'table bridge loss { chain forward { type filter hook forward priority 0; "
          "numgen random mod 100 == 0 drop; }; }'");
  EXPECT_TRUE(carry(ip("10.0.1.2"), 16));
  const uint64_t sent = tunnels_[1]->counters().sent;
  const uint64_t received = tunnels_[2]->counters().received;
  EXPECT_LT(received, sent - sent / 200) << "nothing was lost";
  // What was sent again is what was lost, and not the super-frames that it was lost from.
  EXPECT_LT(sent, (16U << 20) / 1378 * 110 / 100);
}

TEST_F(TunnelTest, APathThatGetsNarrowerCostsNoPacket) {
  connect(Family::kV4);
  lab_.in("h1", "ip route replace 192.168.90.12/32 dev eth0 mtu 1400");
  EXPECT_TRUE(carry(ip("10.0.1.2"), 4));
  EXPECT_EQ(tunnels_[1]->counters().not_taken, 0U);
}

TEST_F(TunnelTest, NewKeysCostNoPacketAndNoKeysLetNonePass) {
  connect(Family::kV4);
  TcpFlow flow(inside(1), inside(2), ip("10.0.1.2"));
  for (uint8_t generation = 2; generation <= 10; ++generation) {
    key(generation);
    ASSERT_TRUE(flow.carry(1U << 20));
    forget(generation - 1);
    ASSERT_TRUE(flow.carry(1U << 20));
  }
  EXPECT_EQ(tunnels_[2]->counters().unknown, 0U);
  EXPECT_EQ(tunnels_[2]->counters().forged, 0U);
  const uint64_t sent = tunnels_[1]->counters().sent;
  forget(10);
  EXPECT_FALSE(ping(inside(1), ip("10.0.1.2"), 84, std::chrono::milliseconds(200)));
  EXPECT_EQ(tunnels_[1]->counters().sent, sent);
  EXPECT_GT(tunnels_[1]->counters().held, 0U);
}

TEST_F(TunnelTest, TheFirstFramesWaitForKeysAndNoMoreThanThose) {
  connect(Family::kV4, 1);
  lab_.in("e1", "ip neigh replace 10.0.1.2 lladdr " + mac(2).str() + " dev tap0");
  // The device's own IPv6 frames would be counted too. The ping empties its queue.
  lab_.in("e1", "sysctl -w net.ipv6.conf.tap0.disable_ipv6=1");
  ASSERT_TRUE(ping(inside(1), ip("10.0.1.2")));
  forget(1);
  const vxlan::TunnelCounters before = tunnels_[1]->counters();
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(ping(inside(1), ip("10.0.1.2"), 84, std::chrono::milliseconds(1)));
  }
  // A frame that the lane has not read when the keys come is sent without waiting.
  EXPECT_TRUE(eventually([&] {
    const vxlan::TunnelCounters now = tunnels_[1]->counters();
    return now.held + now.unreachable >= before.held + before.unreachable + 20;
  }));
  const uint64_t received = tunnels_[2]->counters().received;
  key(2);
  EXPECT_TRUE(eventually(
      [&] { return tunnels_[2]->counters().received >= received + vxlan::Lane::kMostHeldOfPeer; }));
  const vxlan::TunnelCounters counted = tunnels_[1]->counters();
  EXPECT_EQ(counted.held - before.held, vxlan::Lane::kMostHeldOfPeer);
  EXPECT_EQ(counted.unreachable - before.unreachable, 20 - vxlan::Lane::kMostHeldOfPeer);
  EXPECT_EQ(counted.sent - before.sent, vxlan::Lane::kMostHeldOfPeer);
}

TEST_F(TunnelTest, StrangersAreCountedAndMessagesHandedOver) {
  connect(Family::kV4, 1);
  const HostPort to{vtep(2), kPort};
  const Bytes record(100, 0x80);
  ASSERT_TRUE(tunnels_[1]->send(to, record));
  ASSERT_TRUE(tunnels_[1]->send(to, Bytes{1, 2, 3, 4, 5}));
  EXPECT_TRUE(eventually([&] { return messages_ == 1; }));
  EXPECT_TRUE(eventually([&] { return tunnels_[2]->counters().unknown == 1; }));
  // A known session, but nobody's key.
  Bytes forged(100, 0);
  forged[0] = 0x80;
  forged[3] = 12;
  forged[4] = 1;  // a counter that did not come yet
  ASSERT_TRUE(tunnels_[1]->send(to, forged));
  EXPECT_TRUE(eventually([&] { return tunnels_[2]->counters().forged == 1; }));
}

TEST_F(TunnelTest, AnOverlayIsOnlyForItsNodes) {
  connect(Family::kV4);
  ASSERT_TRUE(ping(inside(1), ip("10.0.1.2")));
  vxlan::TunnelForwarding nobody;
  nobody.hosts[mac(1)] = 1;
  tunnels_[2]->set_forwarding(kVni, nobody);
  EXPECT_FALSE(ping(inside(1), ip("10.0.1.2"), 84, std::chrono::milliseconds(200)));
  EXPECT_GT(tunnels_[2]->counters().foreign, 0U);
}

TEST_F(TunnelTest, AnOverlayIsNotReachedFromAnother) {
  connect(Family::kV4);
  constexpr Vni kOther{5000};
  lab_.add_namespace("other");
  ASSERT_TRUE(tunnels_[1]->add_network(kOther, lab_.space("other"), "tap0", 1400));
  vxlan::TunnelForwarding forwarding;
  forwarding.hosts[mac(2)] = 2;
  forwarding.peers = {2};
  tunnels_[1]->set_forwarding(kOther, forwarding);
  lab_.in("other", "ip addr add 10.0.1.9/24 dev tap0");
  lab_.in("other", "ip neigh add 10.0.1.2 lladdr " + mac(2).str() + " dev tap0");
  Ear ear(inside(2), ip("10.0.1.2"), 9);
  const uint64_t foreign = tunnels_[2]->counters().foreign;
  lab_.in("other", "bash -c 'echo hello >/dev/udp/10.0.1.2/9'");
  EXPECT_TRUE(eventually([&] { return tunnels_[2]->counters().foreign > foreign; }));
  EXPECT_EQ(ear.hear(200), "");
}

TEST_F(TunnelTest, DevicesGoWithTheirNetworkAndStayWithoutTheTunnel) {
  connect(Family::kV4);
  EXPECT_EQ(tunnels_[1]->add_network(kVni, inside(1), "tap1", 1400).error().code,
            ErrorClass::kAlreadyExists);
  EXPECT_EQ(tunnels_[1]->add_network(Vni{5000}, inside(1), "tap0", 1400).error().code,
            ErrorClass::kAlreadyExists);
  tunnels_[1]->remove_network(kVni);
  EXPECT_EQ(lab_.in("e1", "ip -o link show type tun"), "");

  EXPECT_TRUE(tunnels_[2]->add_network(kVni, inside(2), "tap0", 1300)) << "changes its MTU";
  EXPECT_NE(lab_.in("e2", "ip link show tap0").find("mtu 1300"), std::string::npos);
  tunnels_[2].reset();
  EXPECT_EQ(lab_.in("e2", "ip link show tap0").find("LOWER_UP"), std::string::npos);
}

TEST_F(TunnelTest, ADeviceThatSomebodyDeletedIsMadeAgainAndNoneIsTakenFromOthers) {
  connect(Family::kV4);
  lab_.in("e1", "ip link del tap0");
  EXPECT_TRUE(tunnels_[1]->add_network(kVni, inside(1), "tap0", 1400));
  EXPECT_NE(lab_.in("e1", "ip link show tap0").find("LOWER_UP"), std::string::npos);
  lab_.in("e1", "ip link add veth0 type veth peer name veth1");
  for (const char* name : {"veth0", "lo"}) {
    const Status made = tunnels_[1]->add_network(Vni{5000}, inside(1), name, 1400);
    ASSERT_FALSE(made) << name;
    EXPECT_EQ(made.error().code, ErrorClass::kAlreadyExists) << made.error().message;
  }
}

TEST_F(TunnelTest, ThePortIsNotSharedWithAnotherProcess) {
  connect(Family::kV4);
  const auto second = Tunnel::start(lab_.space("h1"), {{vtep(1), kPort}, 2, {}});
  EXPECT_FALSE(second);
}

}  // namespace
}  // namespace shoal::testing
