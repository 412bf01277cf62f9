// What an endpoint of a bridge can ask for, in a real kernel: which network leads out, settings of
// its own interface, a network without IPv4.
#include <algorithm>
#include <future>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "worker/host/drivers/driver.h"
#include "worker/host/hostnet/host_plane.h"

namespace shoal::testing {
namespace {

using worker::HostPass;
using worker::HostPlane;

constexpr std::chrono::milliseconds kNotReached{300};  // a local answer takes well under one
constexpr char kMasquerade[] = "com.docker.network.bridge.enable_ip_masquerade";

// Host h1 with bridges, and one namespace, "e"; h2 is the world outside, and knows no way back to
// an endpoint's own address.
class Endpoints : public ::testing::Test {
 protected:
  Endpoints() : lab_(2) {
    lab_.add_namespace("e");
    start();
  }

  void start() {
    worker::HostPlaneOptions options;
    options.run_dir = lab_.run_dir(1);
    options.host_namespace = lab_.path("h1");
    auto plane = HostPlane::start(std::move(options));
    ASSERT_TRUE(plane.ok()) << plane.error().message;
    plane_ = std::move(*plane);
  }

  // 172.2<number>.0.0/16 and fd00:<number>::/64.
  void add_network(int number, bool masquerade, bool with_v4 = true) {
    manager::Network network;
    const std::string digit = std::to_string(number);
    network.id = NetworkId(id_text("net" + digit, number));
    network.spec.driver = "bridge";
    network.spec.options[kMasquerade] = masquerade ? "true" : "false";
    if (with_v4) {
      const std::string v4 = "172.2" + digit + ".0.";
      network.subnets.push_back({prefix(v4 + "0/16"), ip(v4 + "1"), {}, {}, {}});
    }
    const std::string v6 = "fd00:" + digit + "::";
    network.subnets.push_back({prefix(v6 + "/64"), ip(v6 + "1"), {}, {}, {}});
    networks_[number] = std::move(network);
  }

  // The namespace's endpoint on that network; the way out leads through `out`.
  std::shared_ptr<const worker::HostEndpoint> endpoint(int number, int out) {
    const manager::Network& network = networks_.at(number);
    worker::Placement placement;
    placement.id = EndpointId(id_text("end" + std::to_string(number), number));
    placement.mac = Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(number)});
    for (const manager::Subnet& subnet : network.subnets) {
      placement.addresses.push_back({subnet.gateway.plus(1), subnet.prefix.length});
    }
    placement.gateway = number == out;
    worker::HostEndpoint made;
    made.desired = driver().endpoint(network, placement);
    made.desired.sysctls = sysctls_;
    for (const Prefix& address : link_local_) made.desired.addresses.push_back(address);
    made.space.path = lab_.path("e");
    return std::make_shared<const worker::HostEndpoint>(made);
  }

  HostPass apply(int out) {
    worker::HostState state;
    worker::HostNetworks networks;
    for (const auto& [number, network] : networks_) {
      networks.push_back(driver().network(network));
      state.endpoints.push_back(endpoint(number, out));
    }
    state.networks = std::make_shared<const worker::HostNetworks>(std::move(networks));
    auto promise = std::make_shared<std::promise<HostPass>>();
    plane_->set_state(state, [promise](HostPass pass) { promise->set_value(std::move(pass)); });
    HostPass pass = promise->get_future().get();
    for (const Error& error : pass.problems) ADD_FAILURE() << error.message;
    return pass;
  }

  bool gets_out(const std::string& to, std::chrono::milliseconds timeout = kProbeTimeout) {
    return ping(lab_.space("e"), ip(to), 84, timeout);
  }
  std::string sysctl(const std::string& key) { return lab_.in("e", "sysctl -n " + key); }

  static const worker::Driver& driver() { return *worker::find_driver("bridge"); }

  Lab lab_;
  std::unique_ptr<HostPlane> plane_;
  std::map<int, manager::Network> networks_;
  std::vector<vxlan::LinkSysctl> sysctls_;
  std::vector<Prefix> link_local_;
};

TEST_F(Endpoints, TheWayOutMovesFromOneNetworkToAnotherAndBack) {
  add_network(1, true);
  add_network(2, false);  // h2 answers to an address that it cannot reach
  add_network(3, true);
  for (const int out : {1, 2, 3, 2, 1, 3}) {
    SCOPED_TRACE(out);
    const HostPass pass = apply(out);
    ASSERT_TRUE(pass.endpoint_errors.empty()) << pass.endpoint_errors.begin()->second.message;
    for (const char* outside : {"192.168.90.12", "fd90::12"}) {
      EXPECT_EQ(gets_out(outside, out == 2 ? kNotReached : kProbeTimeout), out != 2) << outside;
    }
    const std::string by = " dev eth" + std::to_string(out - 1);
    for (const char* family : {"-4", "-6"}) {
      const std::string routes = lab_.in("e", std::string("ip ") + family + " route show default");
      EXPECT_EQ(std::count(routes.begin(), routes.end(), '\n'), 1) << routes;
      EXPECT_NE(routes.find(by), std::string::npos) << routes;
    }
  }
}

TEST_F(Endpoints, AnInterfaceHasItsSettingsAndNoOtherDoes) {
  add_network(1, true);
  sysctls_ = {{"ipv4", "conf", "log_martians", "1"},
              {"ipv4", "neigh", "gc_stale_time", "77"},
              {"ipv6", "conf", "accept_ra", "2"}};
  ASSERT_TRUE(apply(1).endpoint_errors.empty());
  EXPECT_EQ(sysctl("net.ipv4.conf.eth0.log_martians"), "1\n");
  EXPECT_EQ(sysctl("net.ipv4.neigh.eth0.gc_stale_time"), "77\n");
  EXPECT_EQ(sysctl("net.ipv6.conf.eth0.accept_ra"), "2\n");
  EXPECT_EQ(sysctl("net.ipv4.conf.default.log_martians"), "0\n");
  EXPECT_TRUE(gets_out("192.168.90.12"));
  // They are there again when the interface is, and a start finds nothing to do.
  lab_.in("e", "ip link del eth0");
  EXPECT_TRUE(eventually([&] { return gets_out("fd90::12", kNotReached); }));
  EXPECT_EQ(sysctl("net.ipv6.conf.eth0.accept_ra"), "2\n");
  plane_.reset();
  start();
  EXPECT_LE(apply(1).ops, 2U) << "both tables, of bridges and of ports, are replaced by their like";
}

TEST_F(Endpoints, ASettingThatTheKernelHasNotIsTheEndpointsError) {
  add_network(1, true);
  sysctls_ = {{"ipv4", "conf", "no_such_thing", "1"}};
  const HostPass pass = apply(1);
  ASSERT_EQ(pass.endpoint_errors.size(), 1U);
  const Error& error = pass.endpoint_errors.begin()->second;
  EXPECT_EQ(error.code, ErrorClass::kInvalidArgument);
  EXPECT_NE(error.message.find("net.ipv4.conf.IFNAME.no_such_thing"), std::string::npos)
      << error.message;
  sysctls_ = {{"ipv6", "conf", "disable_ipv6", "1"}};
  const HostPass mute = apply(1);
  ASSERT_EQ(mute.endpoint_errors.size(), 1U);
  EXPECT_EQ(mute.endpoint_errors.begin()->second.code, ErrorClass::kInvalidArgument);
}

TEST_F(Endpoints, ANetworkWithoutIPv4LeadsOutByIPv6) {
  add_network(1, true, false);
  ASSERT_TRUE(apply(1).endpoint_errors.empty());
  EXPECT_TRUE(gets_out("fd90::12"));
  EXPECT_FALSE(gets_out("192.168.90.12", kNotReached));
  EXPECT_EQ(lab_.in("e", "ip -4 -o addr show dev eth0"), "");
  EXPECT_EQ(lab_.in("h1", "ip -4 -o addr show dev " + vxlan::bridge_name(networks_[1].id)), "");
}

TEST_F(Endpoints, LinkLocalAddressesAnswerAndReturnWithTheInterface) {
  add_network(1, true);
  link_local_ = {prefix("169.254.7.7/16"), prefix("fe80::254:77/64")};
  ASSERT_TRUE(apply(1).endpoint_errors.empty());
  const std::string bridge = vxlan::bridge_name(networks_[1].id);
  lab_.in("h1", "ip route add 169.254.7.7 dev " + bridge);
  const auto answers = [&] {
    return ping(lab_.space("h1"), ip("169.254.7.7"), 84, kNotReached) &&
           try_sh("nsenter --net=" + lab_.path("h1") + " ping -qc1 -W1 fe80::254:77%" + bridge);
  };
  EXPECT_TRUE(answers());
  EXPECT_TRUE(gets_out("192.168.90.12")) << "and the world sees the network's address";
  EXPECT_TRUE(gets_out("fd90::12"));
  lab_.in("e", "ip link del eth0");
  EXPECT_TRUE(eventually(answers));
  plane_.reset();
  start();
  EXPECT_LE(apply(1).ops, 2U) << "a start finds nothing to do but the two tables";
}

}  // namespace
}  // namespace shoal::testing
