// Gateway modes of bridges in a real kernel: what the world outside and other bridges reach at an
// endpoint's own address, and under which address endpoints are seen; in both families.
#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <future>

#include "base/runtime/health.h"
#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "worker/host/drivers/driver.h"
#include "worker/host/hostnet/host_plane.h"

namespace shoal::testing {
namespace {

using Options = std::map<std::string, std::string>;

constexpr std::chrono::milliseconds kNotReached{300};  // a local answer takes well under one
constexpr uint16_t kPublished = 80;
constexpr uint16_t kOther = 82;

// Says to all on the link of `eth0` that it is a router, with a prefix to make addresses of.
void advertise_router(const vxlan::NamespaceFd& from) {
  std::vector<uint8_t> advert = {ND_ROUTER_ADVERT, 0, 0, 0, 64, 0, 7, 8, 0, 0, 0, 0, 0, 0, 0, 0};
  // Prefix 2001:db8:bad::/64, on-link and for addresses, for half an hour (RFC 4861, 4.6.2).
  const std::vector<uint8_t> option = {ND_OPT_PREFIX_INFORMATION,
                                       4,
                                       64,
                                       0xc0,
                                       0,
                                       0,
                                       7,
                                       8,
                                       0,
                                       0,
                                       7,
                                       8,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0x20,
                                       0x01,
                                       0x0d,
                                       0xb8,
                                       0x0b,
                                       0xad,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0,
                                       0};
  advert.insert(advert.end(), option.begin(), option.end());
  const Status sent = vxlan::run_in_namespace(from, [&]() -> Status {
    const vxlan::UniqueFd fd(socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6));
    const int hops = 255;
    setsockopt(fd.get(), IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops);
    sockaddr_in6 all{};
    all.sin6_family = AF_INET6;
    inet_pton(AF_INET6, "ff02::1", &all.sin6_addr);
    all.sin6_scope_id = if_nametoindex("eth0");
    const auto* to = reinterpret_cast<const sockaddr*>(&all);
    const ssize_t size = sendto(fd.get(), advert.data(), advert.size(), 0, to, sizeof all);
    return size > 0 ? ok_status() : Status(internal_error(strerror(errno)));
  });
  EXPECT_TRUE(sent.ok()) << sent.error().message;
}

// Host h1 with bridge N (endpoints, whose port kPublished is published); h2 is the world outside
// and knows the way to all of them.
class Gateways : public ::testing::Test {
 protected:
  Gateways() : lab_(2) { start({}); }
  ~Gateways() override { plane_.reset(); }

  // Anew, when it runs.
  void start(const std::optional<vxlan::PacketMark>& accepted) {
    plane_.reset();
    worker::HostPlaneOptions options;
    options.accepted = accepted;
    options.run_dir = lab_.run_dir(1);
    options.host_namespace = lab_.path("h1");
    options.full_pass_interval = std::chrono::milliseconds(500);
    auto plane = worker::HostPlane::start(std::move(options));
    ASSERT_TRUE(plane.ok()) << plane.error().message;
    plane_ = std::move(*plane);
  }

  void add_network(int number, const Options& options, bool internal = false) {
    manager::Network& network = networks_[number];
    const std::string digit = std::to_string(number);
    network.id = NetworkId(id_text("net" + digit, number));
    network.spec.driver = "bridge";
    network.spec.internal = internal;
    for (const auto& [key, value] : options) {
      network.spec.options["com.docker.network." + key] = value;
    }
    ASSERT_TRUE(driver().validate(network.spec).ok());
    network.subnets = {{prefix(v4_of(number, 0) + "/16"), ip(v4_of(number, 1)), {}, {}, {}},
                       {prefix(v6_of(number, 0) + "/64"), ip(v6_of(number, 1)), {}, {}, {}}};
    lab_.in("h2", "ip route replace " + v4_of(number, 0) + "/16 via 192.168.90.11");
    lab_.in("h2", "ip route replace " + v6_of(number, 0) + "/64 via fd90::11");
  }

  void add_endpoint(int number, int network) {
    worker::Placement placement;
    placement.id = EndpointId(id_text("end" + std::to_string(number), network));
    placement.mac = Mac({2, 0, 0, 0, static_cast<uint8_t>(network), static_cast<uint8_t>(number)});
    placement.addresses = {{ip(v4_of(network, number)), 16}, {ip(v6_of(network, number)), 64}};
    placement.gateway = true;
    worker::HostEndpoint endpoint;
    endpoint.desired = driver().endpoint(networks_.at(network), placement);
    endpoint.space.path = lab_.add_namespace("e" + std::to_string(number));
    if (direct_routing_ || driver().is_open(networks_.at(network))) {
      for (const Prefix& address : placement.addresses) {
        endpoint.open.push_back({address.ip, IPPROTO_UDP, kPublished, kPublished + 1});
        endpoint.open.push_back({address.ip, IPPROTO_UDP, kPublished, kPublished});
      }
    }
    state_.endpoints.push_back(std::make_shared<const worker::HostEndpoint>(endpoint));
    std::sort(state_.endpoints.begin(), state_.endpoints.end(),
              [](const auto& a, const auto& b) { return a->desired.id < b->desired.id; });
  }

  void apply() {
    worker::HostNetworks networks;
    for (const auto& [number, network] : networks_) {
      networks.push_back(driver().network(network));
      networks.back().rules.trusts_all = direct_routing_;
    }
    state_.networks = std::make_shared<const worker::HostNetworks>(std::move(networks));
    auto promise = std::make_shared<std::promise<worker::HostPass>>();
    plane_->set_state(state_,
                      [promise](worker::HostPass pass) { promise->set_value(std::move(pass)); });
    const worker::HostPass pass = promise->get_future().get();
    for (const Error& error : pass.problems) ADD_FAILURE() << error.message;
    for (const auto& [id, error] : pass.endpoint_errors) ADD_FAILURE() << error.message;
  }

  // Both families: a UDP port of an endpoint from a namespace, and echo requests.
  std::string reached(const std::string& from, int number, int network, uint16_t port) {
    std::string out;
    const vxlan::NamespaceFd& at = lab_.space("e" + std::to_string(number));
    if (udp_echo(lab_.space(from), at, ip(v4_of(network, number)), port, port)) out += "4";
    if (udp_echo(lab_.space(from), at, ip(v6_of(network, number)), port, port)) out += "6";
    return out;
  }
  std::string echoed(const std::string& from, const std::string& v4, const std::string& v6) {
    std::string out;
    if (ping(lab_.space(from), ip(v4), 84, kNotReached)) out += "4";
    if (ping(lab_.space(from), ip(v6), 84, kNotReached)) out += "6";
    return out;
  }
  std::string echoed(const std::string& from, int number, int network) {
    return echoed(from, v4_of(network, number), v6_of(network, number));
  }
  std::string outside(const std::string& from) { return echoed(from, "192.168.90.12", "fd90::12"); }

  static const worker::Driver& driver() { return *worker::find_driver("bridge"); }
  static std::string v4_of(int network, int number) {
    return "172.2" + std::to_string(network) + ".0." + std::to_string(number);
  }
  static std::string v6_of(int network, int number) {
    return "fd00:" + std::to_string(network) + "::" + (number == 0 ? "" : std::to_string(number));
  }

  Lab lab_;
  std::unique_ptr<worker::HostPlane> plane_;
  std::map<int, manager::Network> networks_;
  worker::HostState state_;
  bool direct_routing_ = false;
};

TEST_F(Gateways, RoutedIsReachedAtPublishedPortsAndSeenUnderItsOwnAddress) {
  add_network(1, {{"bridge.gateway_mode_ipv4", "routed"}, {"bridge.gateway_mode_ipv6", "routed"}});
  add_network(2, {});
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  for (const char* from : {"h2", "e3"}) {
    SCOPED_TRACE(from);
    EXPECT_EQ(reached(from, 2, 1, kPublished), "46");
    EXPECT_EQ(reached(from, 2, 1, kPublished + 1), "46");
    EXPECT_EQ(reached(from, 2, 1, kOther), "");
    EXPECT_EQ(echoed(from, 2, 1), "46");
  }
  EXPECT_EQ(echoed("e2", 3, 2), "") << "the other is translated, and not reached";
  EXPECT_EQ(outside("e2"), "46");
  // Without the way back nobody answers it, as it is not the host that asks.
  lab_.in("h2", "ip route del 172.21.0.0/16");
  lab_.in("h2", "ip -6 route del fd00:1::/64");
  EXPECT_EQ(outside("e2"), "");
  EXPECT_EQ(outside("e3"), "46");
}

TEST_F(Gateways, EachFamilyHasItsMode) {
  add_network(1, {{"bridge.gateway_mode_ipv6", "routed"}});
  add_endpoint(2, 1);
  apply();
  EXPECT_EQ(reached("h2", 2, 1, kPublished), "6");
  EXPECT_EQ(echoed("h2", 2, 1), "6");
}

TEST_F(Gateways, UnprotectedIsReachedFromOutsideAtEveryPort) {
  add_network(1, {{"bridge.gateway_mode_ipv4", "nat-unprotected"},
                  {"bridge.gateway_mode_ipv6", "nat-unprotected"}});
  add_network(2, {});
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  EXPECT_EQ(reached("h2", 2, 1, kOther), "46");
  EXPECT_EQ(reached("e3", 2, 1, kOther), "") << "other bridges stay apart";
  EXPECT_EQ(reached("h2", 3, 2, kOther), "");
}

TEST_F(Gateways, IsolatedIsNotReachedByTheHostItself) {
  add_network(1,
              {{"bridge.gateway_mode_ipv4", "isolated"}, {"bridge.gateway_mode_ipv6", "isolated"}},
              true);
  add_network(2, {}, true);
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  add_endpoint(4, 2);
  apply();
  EXPECT_EQ(echoed("e2", 3, 1), "46");
  EXPECT_EQ(echoed("e2", 1, 1), "") << "the gateway's address is nobody's";
  EXPECT_EQ(echoed("h1", 2, 1), "");
  EXPECT_EQ(echoed("h1", 4, 2), "46") << "an internal network that is not isolated";
  const std::string bridge = vxlan::bridge_name(networks_.at(1).id);
  EXPECT_EQ(lab_.in("h1", "ip -o addr show dev " + bridge), "");
}

TEST_F(Gateways, TrustedInterfacesLetPublishedPortsIn) {
  add_network(1, {{"bridge.trusted_host_interfaces", "wg0:eth0"}});
  add_network(2, {{"bridge.trusted_host_interfaces", "wg0"}});
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  EXPECT_EQ(reached("h2", 2, 1, kPublished), "46");
  EXPECT_EQ(reached("h2", 2, 1, kOther), "");
  EXPECT_EQ(reached("h2", 3, 2, kPublished), "");
  EXPECT_EQ(reached("e3", 2, 1, kPublished), "");
}

TEST_F(Gateways, DirectRoutingLetsPublishedPortsInFromEverywhereOutside) {
  direct_routing_ = true;
  add_network(1, {});
  add_network(2, {});
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  EXPECT_EQ(reached("h2", 2, 1, kPublished), "46");
  EXPECT_EQ(reached("h2", 3, 2, kPublished), "46");
  EXPECT_EQ(reached("h2", 2, 1, kOther), "");
  EXPECT_EQ(reached("e3", 2, 1, kPublished), "") << "bridges stay apart";
}

TEST_F(Gateways, WhatCarriesTheAcceptedMarkIsLetIn) {
  add_network(1, {});
  add_network(2, {}, true);
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  lab_.in("h1",
          "nft 'add table inet m; add chain inet m c "
          "{ type filter hook prerouting priority raw; }'");
  const auto mark = [&](const char* word) {
    lab_.in("h1", std::string("nft 'flush chain inet m c; add rule inet m c iifname eth0 "
                              "meta mark set ") +
                      word + "'");
  };
  mark("0xe");
  EXPECT_EQ(reached("h2", 2, 1, kOther), "") << "no mark is accepted";
  start(vxlan::PacketMark{0x2, 0x3});
  apply();
  EXPECT_EQ(reached("h2", 2, 1, kOther), "46");
  EXPECT_EQ(echoed("h2", 2, 1), "46");
  EXPECT_EQ(outside("e2"), "46");
  EXPECT_EQ(reached("h2", 3, 2, kOther), "") << "internal networks stay so";
  mark("0xf");
  EXPECT_EQ(reached("h2", 2, 1, kOther), "") << "another mark";
}

TEST_F(Gateways, EndpointsAreSeenUnderTheAddressThatIsAskedFor) {
  lab_.in("h1", "ip addr add 192.168.90.99/24 dev eth0");
  // Deprecated: who is not told to have it takes the other.
  lab_.in("h1", "ip addr add fd90::99/64 dev eth0 nodad preferred_lft 0");
  add_network(1, {{"host_ipv4", "192.168.90.99"}, {"host_ipv6", "fd90::99"}});
  add_network(2, {});
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  EXPECT_EQ(outside("e2"), "46");
  EXPECT_EQ(outside("e3"), "46");
  lab_.in("h2",
          "nft 'add table inet t; add chain inet t in { type filter hook input priority 0; }'");
  lab_.in("h2", "nft 'add rule inet t in meta l4proto icmp ip saddr != 192.168.90.99 drop'");
  lab_.in("h2", "nft 'add rule inet t in icmpv6 type echo-request ip6 saddr != fd90::99 drop'");
  EXPECT_EQ(outside("e2"), "46");
  EXPECT_EQ(outside("e3"), "");
}

TEST_F(Gateways, ForwardedIpv6PassesFromTheFirstPacketOn) {
  add_network(1, {});
  add_endpoint(2, 1);
  apply();
  EXPECT_EQ(outside("e2"), "46");
  EXPECT_EQ(
      lab_.in("h1", "ip -6 -o addr show tentative dev " + vxlan::bridge_name(networks_.at(1).id)),
      "");
}

// Any endpoint could pose as a router, and so could anybody on a link that is bridged.
TEST_F(Gateways, RouterAdvertisementsAreNotBelieved) {
  add_network(1, {});
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  apply();
  // Who does believe them: a port of somebody else's, which shows that they arrive.
  const std::string bridge = vxlan::bridge_name(networks_.at(1).id);
  lab_.add_namespace("x");
  lab_.in("x", "sysctl -qw net.ipv6.conf.default.accept_ra=1 net.ipv6.conf.default.forwarding=0");
  lab_.in("x", "ip link add eth0 type veth peer name tox netns " + lab_.path("h1"));
  lab_.in("h1", "ip link set tox master " + bridge + " up");
  lab_.in("x", "ip link set eth0 up");
  const auto learnt = [&](const char* space) {
    return lab_.in(space, "ip -6 route show proto ra") +
           lab_.in(space, "ip -6 -o addr show to 2001:db8:bad::/64");
  };
  EXPECT_TRUE(eventually([&] {
    advertise_router(lab_.space("e3"));
    return learnt("x").find("default") != std::string::npos;
  }));
  EXPECT_EQ(learnt("e2"), "");
  EXPECT_EQ(learnt("h1"), "");
}

TEST_F(Gateways, AFirewallThatDropsWhatIsForwardedIsToldAndNotTouched) {
  const auto told = [&](const std::string& part) {
    return std::ranges::any_of(health::current(), [&](const HealthWarning& warning) {
      return warning.text().find(part) != std::string::npos;
    });
  };
  add_network(1, {});
  add_endpoint(2, 1);
  apply();
  const std::string bridge = vxlan::bridge_name(networks_.at(1).id);
  lab_.in("h1",
          "nft 'add table inet other; add chain inet other f "
          "{ type filter hook forward priority 5; policy drop; }'");
  EXPECT_TRUE(eventually([&] { return told("table inet other") && told(bridge); }));
  EXPECT_EQ(outside("e2"), "");
  const std::string before = lab_.in("h1", "nft list table inet other");
  lab_.in("h1", "nft 'add rule inet other f iifname \"" + bridge +
                    "\" accept; "
                    "add rule inet other f oifname \"" +
                    bridge + "\" accept'");
  EXPECT_TRUE(eventually([&] { return !told("table inet other"); }));
  EXPECT_EQ(outside("e2"), "46");
  lab_.in("h1", "nft 'flush chain inet other f'");
  EXPECT_EQ(lab_.in("h1", "nft list table inet other"), before);
  lab_.in("h1", "nft delete table inet other");
  // A table that nftables does not show, nor the kernel's notifications.
  if (!try_sh("nsenter --net=" + lab_.path("h1") + " iptables-legacy -P FORWARD DROP")) {
    GTEST_SKIP() << "no iptables-legacy here";
  }
  EXPECT_TRUE(eventually([&] { return told("iptables-legacy -A FORWARD"); }));
  lab_.in("h1", "iptables-legacy -I FORWARD -i " + bridge + " -j ACCEPT");
  lab_.in("h1", "iptables-legacy -I FORWARD -o " + bridge + " -j ACCEPT");
  EXPECT_TRUE(eventually([&] { return !told("legacy"); }));
}

}  // namespace
}  // namespace shoal::testing
