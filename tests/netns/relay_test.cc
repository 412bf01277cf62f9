// Tunnels between sites, with real sockets and nftables routers.
//
//     fabric ---- h1, h2                       public hosts 1 and 2, the relays
//            ---- h3 ---- n3, n5               a router; hosts 3 and 5 are 10.9.0.2 and 10.9.0.3
//            ---- h4 ---- n4                   another; host 4 is 10.9.0.2 too
#include <linux/if_ether.h>
#include <netinet/in.h>

#include <array>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "vxlan/crypt/node_tunnel.h"

namespace shoal::testing {
namespace {

class TunnelSites : public ::testing::Test {
 protected:
  using PathKind = vxlan::PathKind;
  static constexpr Vni kOverlay{4097};
  static constexpr int kHosts = 5;
  static constexpr size_t kFullSize = 1430;

  static vxlan::KeyPair identity(int host) {
    return vxlan::KeyPair::from_secret(Lab::tunnel_secret(host));
  }
  static vxlan::PublicKey key(int host) { return identity(host).public_key; }
  static bool is_relay(int host) { return host <= 2; }
  static HostPort address(int host) {
    if (is_relay(host)) return {ip("192.168.90.1" + std::to_string(host)), vxlan::kTunnelPort};
    return {ip(host == 5 ? "10.9.0.3" : "10.9.0.2"), vxlan::kTunnelPort};
  }
  static Mac mac(int host) { return Mac({2, 0, 0, 0, 0x77, static_cast<uint8_t>(host)}); }
  static Ip inner(int host) { return ip("10.0.1." + std::to_string(host)); }
  const vxlan::NamespaceFd& inside(int host) { return lab_.space("e" + std::to_string(host)); }

  void add_router(const std::string& router, const std::string& flags) {
    lab_.in(router,
            "sh -ec 'ip link add lan up type bridge; ip addr add 10.9.0.1/24 dev lan; "
            "sysctl -qw net.ipv4.ip_forward=1'");
    lab_.in(router,
            "nft 'table ip home { chain out { type nat hook postrouting priority 100; "
            "oifname eth0 masquerade " +
                flags +
                "; }; chain in { type filter hook input priority 0; iifname eth0 udp dport > 0 "
                "drop; }; chain through { type filter hook forward priority 0; "
                "iifname eth0 ct state new drop; }; }'");
  }
  void add_behind(const std::string& router, int host) {
    const std::string name = "n" + std::to_string(host);
    lab_.in(router, "ip link add " + name + " up master lan type veth peer name eth0 netns " +
                        lab_.add_namespace(name));
    lab_.in(name, "sh -ec 'ip addr add " + address(host).ip.str() +
                      "/24 dev eth0; ip link set eth0 up; ip route add default via 10.9.0.1'");
  }
  void start(int host) {
    const std::string number = std::to_string(host);
    vxlan::NodeTunnel::Options options;
    options.identity = identity(host);
    options.local = address(host);
    options.lanes = 2;
    options.role = {is_relay(host), !is_relay(host)};
    auto started =
        vxlan::NodeTunnel::start(lab_.space((is_relay(host) ? "h" : "n") + number), options);
    ASSERT_TRUE(started) << started.error().message;
    nodes_[host] = *std::move(started);
    meet(host);
    if (is_relay(host)) return;
    lab_.add_namespace("e" + number);
    ASSERT_TRUE(nodes_[host]->add_network(kOverlay, inside(host), "tap0", kFullSize));
    lab_.in("e" + number, "sh -ec 'ip link set tap0 address " + mac(host).str() + "; ip addr add " +
                              inner(host).str() + "/24 dev tap0'");
  }
  void meet(int host, int without = 0) {
    std::vector<vxlan::TunnelPeer> peers;
    vxlan::NodeTunnel::Forwarding forwarding;
    for (int other = 1; other <= kHosts; ++other) {
      if (other == host || other == without) continue;
      peers.push_back({key(other), address(other), {}, is_relay(other), !is_relay(other)});
      if (is_relay(other)) continue;
      forwarding.peers.insert(key(other));
      forwarding.hosts[mac(other)] = key(other);
    }
    nodes_[host]->set_peers(std::move(peers));
    if (!is_relay(host)) nodes_[host]->set_forwarding(kOverlay, std::move(forwarding));
  }
  void connect(const std::string& flags) {
    add_router("h3", flags);
    add_router("h4", flags);
    add_behind("h3", 3);
    add_behind("h4", 4);
    for (const int host : {1, 2, 3, 4}) start(host);
    ASSERT_TRUE(eventually([&] { return ping(inside(3), inner(4)); }));
  }
  vxlan::TunnelPeerStatus path(int from, int to) {
    const auto peers = nodes_[from]->status().peers;
    return *std::ranges::find(peers, key(to), &vxlan::TunnelPeerStatus::key);
  }
  int relay_of(int from, int to) { return path(from, to).relay == key(1) ? 1 : 2; }

  // Receives copies of all frames of a host.
  vxlan::UniqueFd capture(const std::string& host) {
    vxlan::UniqueFd fd;
    EXPECT_TRUE(vxlan::run_in_namespace(lab_.space(host), [&] {
      fd = vxlan::UniqueFd(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, htons(ETH_P_ALL)));
      return ok_status();
    }));
    return fd;
  }
  static std::string captured(const vxlan::UniqueFd& fd) {
    std::string all;
    std::array<char, 2048> frame{};
    for (ssize_t size = 0; (size = recv(fd.get(), frame.data(), frame.size(), MSG_DONTWAIT)) > 0;) {
      all.append(frame.data(), static_cast<size_t>(size));
    }
    return all;
  }

  Lab lab_{4};
  std::map<int, std::unique_ptr<vxlan::NodeTunnel>> nodes_;
};

TEST_F(TunnelSites, ARelayCarriesFullSizePacketsOfMembersAndSeesNoCleartext) {
  connect("fully-random");
  EXPECT_EQ(path(3, 4).path, PathKind::kRelayed);
  EXPECT_TRUE(path(3, 4).rtt.has_value());
  EXPECT_EQ(nodes_[3]->status().observed.value().ip, ip("192.168.90.13"));
  add_behind("h3", 5);
  start(5);
  EXPECT_TRUE(eventually([&] { return path(3, 5).address == address(5); })) << "on their LAN";
  EXPECT_TRUE(eventually([&] { return ping(inside(3), inner(5)); }));

  const std::array at_relays{capture("h1"), capture("h2")};
  const vxlan::UniqueFd at_endpoint = capture("e4");
  lab_.in("e3", "ping -c 1 -W 5 -M do -s 1402 -p 746f7020736563726574 10.0.1.4");
  EXPECT_NE(captured(at_endpoint).find("top secret"), std::string::npos);
  const std::string seen = captured(at_relays[0]) + captured(at_relays[1]);
  EXPECT_GE(seen.size(), 2 * 1514U);
  EXPECT_EQ(seen.find("top secret"), std::string::npos);
  for (const char* relay : {"h1", "h2"}) {
    EXPECT_EQ(lab_.in(relay, "nstat -as IpReasmReqds IpFragCreates"), "#kernel\n");
  }

  TcpFlow flow(inside(3), inside(4), inner(4));
  ASSERT_TRUE(flow.carry(8U << 20));
  EXPECT_GT(nodes_[1]->status().relayed_bytes + nodes_[2]->status().relayed_bytes, 8U << 20);

  // A home link with PPPoE. The router answers with "fragmentation needed".
  lab_.in("h4", "ip route add 192.168.90.0/25 dev eth0 mtu 1492");
  lab_.in("h4", "ip route add 10.9.0.0/25 dev lan mtu 1492");
  EXPECT_TRUE(eventually([&] { return ping(inside(4), inner(3), kFullSize); }));
  EXPECT_TRUE(flow.carry(1U << 20));

  // Only the relays learn that host 3 was removed.
  meet(1, 3);
  meet(2, 3);
  EXPECT_FALSE(ping(inside(3), inner(4), 84, std::chrono::milliseconds(200)));
  EXPECT_TRUE(eventually([&] { return ping(inside(5), inner(4)); }));
}

TEST_F(TunnelSites, AConnectionSurvivesTheLossOfItsRelay) {
  connect("fully-random");
  TcpFlow flow(inside(3), inside(4), inner(4));
  flow.give_up_after(3 * kPatience);
  ASSERT_TRUE(flow.carry(100'000));
  const int lost = relay_of(3, 4);
  nodes_.erase(lost);
  EXPECT_TRUE(flow.carry(100'000, 3 * kPatience));
  EXPECT_TRUE(eventually([&] { return path(3, 4).relay == key(3 - lost); }));
}

TEST_F(TunnelSites, APunchedPathSurvivesARoutersNewAddress) {
  connect("");
  const auto is_direct_at = [&](const std::string& router) {
    const bool answers = ping(inside(3), inner(4));
    const vxlan::TunnelPeerStatus status = path(3, 4);
    return answers && status.path == PathKind::kDirect && status.address->ip == ip(router);
  };
  ASSERT_TRUE(eventually([&] { return is_direct_at("192.168.90.14"); }));
  TcpFlow flow(inside(3), inside(4), inner(4));
  flow.give_up_after(3 * kPatience);
  lab_.in("h4",
          "sh -ec 'ip addr del 192.168.90.14/24 dev eth0; ip addr add 192.168.90.44/24 dev eth0'");
  EXPECT_TRUE(flow.carry(100'000, 3 * kPatience));
  EXPECT_TRUE(eventually([&] { return is_direct_at("192.168.90.44"); }, 3 * kPatience));
}

}  // namespace
}  // namespace shoal::testing
