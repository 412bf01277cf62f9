// Networks upon an interface of the host, in a real kernel: who reaches whom in each mode and both
// families, what is repaired, what is left alone. What this kernel lacks (ipvlan, 802.1q) is
// refused here, and shown in VMs.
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
using Options = std::map<std::string, std::string>;

constexpr std::chrono::milliseconds kNotReached{300};  // a local answer takes well under one

// Host h1, whose eth0 is a parent; h2 is its neighbour on the physical network.
class Macvlan : public ::testing::Test {
 protected:
  Macvlan() : lab_(2) { start(); }

  void start() {
    worker::HostPlaneOptions options;
    options.run_dir = lab_.run_dir(1);
    options.host_namespace = lab_.path("h1");
    options.full_pass_interval = std::chrono::milliseconds(500);
    options.on_endpoint_departed = [this](const EndpointId&) { ++departed_; };
    auto plane = HostPlane::start(std::move(options));
    ASSERT_TRUE(plane.ok()) << plane.error().message;
    plane_ = std::move(*plane);
  }

  // On the neighbours' own subnets, endpoints from 192.168.90.192 and fd90::c0 on.
  manager::Network& add_network(int number, Options options,
                                const std::string& driver = "macvlan") {
    manager::Network network;
    network.id = NetworkId(id_text("net" + std::to_string(number), number));
    network.spec.name = "n" + std::to_string(number);
    network.spec.driver = driver;
    network.spec.options = std::move(options);
    network.subnets = {
        {prefix("192.168.90.0/24"), ip("192.168.90.12"), prefix("192.168.90.192/27"), {}, {}},
        {prefix("fd90::/64"), ip("fd90::12"), prefix("fd90::c0/123"), {}, {}}};
    EXPECT_TRUE(worker::find_driver(driver)->complete(network).ok());
    return networks_[number] = std::move(network);
  }

  void add_endpoint(int number, int network) {
    const manager::Network& of = networks_.at(network);
    worker::Placement placement;
    placement.id = EndpointId(id_text("end" + std::to_string(number), network));
    placement.mac = Mac({2, 0, 0, 0, 0, static_cast<uint8_t>(number)});
    placement.addresses = {{v4(number), 24}, {v6(number), 64}};
    placement.gateway = true;
    worker::HostEndpoint endpoint;
    endpoint.desired = worker::find_driver(of.spec.driver)->endpoint(of, placement);
    endpoint.space.path = lab_.add_namespace("e" + std::to_string(number));
    state_.endpoints.push_back(std::make_shared<const worker::HostEndpoint>(endpoint));
    std::sort(state_.endpoints.begin(), state_.endpoints.end(),
              [](const auto& a, const auto& b) { return a->desired.id < b->desired.id; });
  }
  void depart_all() {
    for (const auto& left : state_.endpoints) {
      state_.departed.push_back({left->desired.id, left->desired.network, left->space});
    }
    state_.endpoints.clear();
  }

  HostPass pass() {
    worker::HostNetworks networks;
    for (const auto& [number, network] : networks_) {
      networks.push_back(worker::find_driver(network.spec.driver)->network(network));
    }
    state_.networks = std::make_shared<const worker::HostNetworks>(std::move(networks));
    auto promise = std::make_shared<std::promise<HostPass>>();
    plane_->set_state(state_, [promise](HostPass pass) { promise->set_value(std::move(pass)); });
    return promise->get_future().get();
  }
  HostPass apply() {
    HostPass result = pass();
    for (const std::string& failure : result.failures()) ADD_FAILURE() << failure;
    return result;
  }
  // What the newest network, the only one that fails, is refused with.
  Error refusal(Options options, const std::string& driver = "macvlan") {
    add_network(9, std::move(options), driver);
    const HostPass result = pass();
    networks_.erase(9);
    apply();
    EXPECT_EQ(result.network_errors.size(), 1U);
    return result.network_errors.empty() ? Error() : result.network_errors.begin()->second;
  }

  Ip v4(int number) const { return ip(base4_ + std::to_string(200 + number)); }
  Ip v6(int number) const { return ip(base6_ + std::to_string(number)); }
  std::string mac_of(const std::string& space, const std::string& link) {
    return lab_.in(space, "ip -o link show " + link + " | sed 's/.*ether //; s/ .*//'")
        .substr(0, 17);
  }
  // Whether the kernel makes such links.
  bool has(const std::string& kind) {
    const std::string in = "nsenter --net=" + lab_.path("h1") + " ip link ";
    return try_sh(in + "add link eth0 name x9 type " + kind) && try_sh(in + "del x9");
  }
  bool reaches(const std::string& from, const Ip& to4, const Ip& to6) {
    return eventually([&] { return ping(lab_.space(from), to4); }) &&
           eventually([&] { return ping(lab_.space(from), to6); });
  }
  bool reaches(int from, int to) { return reaches("e" + std::to_string(from), v4(to), v6(to)); }
  bool reaches_neither(const std::string& from, const Ip& to4, const Ip& to6) {
    return !ping(lab_.space(from), to4, 84, kNotReached) &&
           !ping(lab_.space(from), to6, 84, kNotReached);
  }
  bool reaches_neither(int from, int to) {
    return reaches_neither("e" + std::to_string(from), v4(to), v6(to));
  }
  bool on_the_lan(int endpoint) {
    return reaches("e" + std::to_string(endpoint), neighbour4_, neighbour6_) &&
           reaches("h2", v4(endpoint), v6(endpoint));
  }
  std::string picture() { return lab_.picture("h1"); }

  std::string base4_ = "192.168.90.";  // of endpoints' addresses
  std::string base6_ = "fd90::d";
  const Ip host4_ = ip("192.168.90.11");
  const Ip host6_ = ip("fd90::11");
  const Ip neighbour4_ = ip("192.168.90.12");
  const Ip neighbour6_ = ip("fd90::12");
  Lab lab_;
  std::atomic<int> departed_ = 0;
  std::unique_ptr<HostPlane> plane_;
  std::map<int, manager::Network> networks_;
  worker::HostState state_;
};

TEST_F(Macvlan, EndpointsAreOnThePhysicalNetworkAndTheHostIsNotTheirs) {
  add_network(1, {{"parent", "eth0"}});
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  const HostPass made = apply();
  for (const auto& [id, interface] : made.attached) EXPECT_EQ(interface.mtu, 1500U);
  EXPECT_TRUE(reaches(2, 3));
  EXPECT_TRUE(on_the_lan(2));
  EXPECT_TRUE(reaches_neither("e2", host4_, host6_));
  EXPECT_TRUE(reaches_neither("h1", v4(2), v6(2)));
  const std::string routes = lab_.in("e2", "ip route") + lab_.in("e2", "ip -6 route");
  EXPECT_NE(routes.find("default via 192.168.90.12"), std::string::npos) << routes;
  EXPECT_NE(routes.find("default via fd90::12"), std::string::npos) << routes;
  EXPECT_EQ(lab_.in("h1", "nft list ruleset"), "") << "the packet filter has no part in it";
}

TEST_F(Macvlan, PrivateAndVepaKeepEndpointsApart) {
  add_network(1, {{"parent", "eth0"}, {"macvlan_mode", "private"}});
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  apply();
  EXPECT_TRUE(on_the_lan(2));
  EXPECT_TRUE(on_the_lan(3));
  EXPECT_TRUE(reaches_neither(2, 3));
  depart_all();
  networks_.clear();
  apply();
  state_.departed.clear();
  add_network(2, {{"parent", "eth0"}, {"macvlan_mode", "vepa"}});
  add_endpoint(4, 2);
  add_endpoint(5, 2);
  apply();
  EXPECT_TRUE(on_the_lan(4));
  EXPECT_TRUE(reaches_neither(4, 5));
  // By a switch that sends frames back where they came from.
  lab_.in("fabric", "bridge link set dev ph1 hairpin on");
  EXPECT_TRUE(reaches(4, 5));
}

TEST_F(Macvlan, PassthruTakesItsParentForOneEndpoint) {
  lab_.in("fabric", "ip link add pnic type veth peer name nic1 netns " + lab_.path("h1"));
  lab_.in("fabric", "ip link set pnic master fab mtu 1500 up");
  lab_.in("h1", "ip link set nic1 up");
  const std::string own = mac_of("h1", "nic1");
  add_network(1, {{"parent", "nic1"}, {"macvlan_mode", "passthru"}});
  add_endpoint(2, 1);
  apply();
  EXPECT_TRUE(on_the_lan(2));
  plane_.reset();
  start();  // which looks at everything
  apply();
  EXPECT_EQ(mac_of("h1", "nic1"), own);
  EXPECT_EQ(mac_of("e2", "eth0"), own);
  add_endpoint(3, 1);
  const HostPass second = pass();
  ASSERT_EQ(second.endpoint_errors.size(), 1U);
  EXPECT_EQ(second.endpoint_errors.begin()->second.code, ErrorClass::kConflict);
  EXPECT_TRUE(on_the_lan(2));
}

TEST_F(Macvlan, ByAShimTheHostAndEndpointsReachEachOther) {
  const manager::Network& lan = add_network(1, {{"parent", "eth0"}, {"shoal.host_shim", "true"}});
  const Ip host4 = lan.subnets[0].aux_addresses.at("host");
  const Ip host6 = lan.subnets[1].aux_addresses.at("host");
  add_endpoint(2, 1);
  apply();
  EXPECT_TRUE(reaches("h1", v4(2), v6(2)));
  EXPECT_TRUE(reaches("e2", host4, host6));
  EXPECT_TRUE(on_the_lan(2));
  // The host's own way to its neighbours is as it was, also for those who ask for it.
  EXPECT_NE(lab_.in("h1", "ip route get 192.168.90.12").find("dev eth0 src 192.168.90.11"),
            std::string::npos);
  lab_.in("h2", "ip neigh flush dev eth0");
  EXPECT_TRUE(reaches("h2", host4_, host6_));
  EXPECT_NE(lab_.in("h2", "ip neigh show 192.168.90.11").find(mac_of("h1", "eth0")),
            std::string::npos);
  const std::string shim = vxlan::shim_name(lan.id);
  for (const std::string& damage :
       {"ip link del " + shim, "ip addr flush dev " + shim, "ip link set " + shim + " down",
        "ip route flush dev " + shim, "ip -6 route flush dev " + shim}) {
    SCOPED_TRACE(damage);
    lab_.in("h1", damage);
    EXPECT_TRUE(reaches("h1", v4(2), v6(2)));
    EXPECT_TRUE(reaches("e2", host4, host6));
  }
}

TEST_F(Macvlan, AParentThatGoesAndReturnsBringsItsEndpointsBack) {
  lab_.in("fabric", "ip link add pnic type veth peer name nic1 netns " + lab_.path("h1"));
  lab_.in("fabric", "ip link set pnic master fab mtu 1500 up");
  lab_.in("h1", "ip link set nic1 up");
  add_network(1, {{"parent", "nic1"}});
  add_network(2, {{"parent", "eth0"}});
  add_endpoint(2, 1);
  apply();
  EXPECT_TRUE(on_the_lan(2));
  lab_.in("fabric", "ip link del pnic");
  EXPECT_TRUE(reaches_neither("e2", neighbour4_, neighbour6_));
  HostPass without;
  ASSERT_TRUE(eventually([&] {
    without = pass();
    return without.network_errors.size() == 1;
  })) << "and the other network has none";
  EXPECT_NE(without.network_errors.begin()->second.message.find("nic1"), std::string::npos);
  lab_.in("fabric", "ip link add pnic type veth peer name nic1 netns " + lab_.path("h1"));
  lab_.in("fabric", "ip link set pnic master fab mtu 1500 up");
  lab_.in("h1", "ip link set nic1 up");
  EXPECT_TRUE(on_the_lan(2));
  lab_.in("e2", "ip link del eth0");
  EXPECT_TRUE(on_the_lan(2));
  EXPECT_NE(lab_.in("e2", "ip route show default"), "");
  lab_.in("e2", "sh -c 'ip route del default; ip link del eth0'");
  EXPECT_TRUE(on_the_lan(2));
  EXPECT_EQ(lab_.in("e2", "ip route show default"), "");
}

TEST_F(Macvlan, ANewPlaneAdoptsWhatItFindsAndLeavesNothing) {
  lab_.in("h1", "ip link add mine link eth0 type macvlan mode bridge");
  lab_.in("h1", "nft add table inet firewalld");
  const std::string before = picture();
  add_network(1, {{"parent", "eth0"}, {"shoal.host_shim", "true"}});
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  apply();
  EXPECT_TRUE(on_the_lan(2));
  TcpFlow flow(lab_.space("e2"), lab_.space("h2"), neighbour4_);
  TcpFlow beside(lab_.space("e2"), lab_.space("e3"), v6(3), 8);
  EXPECT_TRUE(flow.carry(1000));
  plane_.reset();
  EXPECT_TRUE(flow.carry(100'000));
  start();
  EXPECT_EQ(apply().ops, 0U);
  EXPECT_TRUE(flow.carry(100'000));
  EXPECT_TRUE(beside.carry(100'000));
  // As a process does that knows of them only from their files.
  plane_.reset();
  start();
  depart_all();
  networks_.clear();
  apply();
  EXPECT_TRUE(eventually([&] { return departed_ == 2; }));
  EXPECT_EQ(picture(), before);
  EXPECT_EQ(lab_.in("e2", "ip -o link show type macvlan"), "");
}

TEST_F(Macvlan, WithoutAParentEndpointsReachEachOtherAlone) {
  add_network(1, {});
  add_network(2, {{"macvlan_mode", "private"}});
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  add_endpoint(4, 2);
  add_endpoint(5, 2);
  apply();
  EXPECT_TRUE(reaches(2, 3));
  EXPECT_TRUE(reaches_neither(4, 5));
  EXPECT_TRUE(reaches_neither("e2", host4_, host6_));
  EXPECT_TRUE(reaches_neither("e2", neighbour4_, neighbour6_));
  // Nor by who knows where frames to the host go.
  const std::string bridge = vxlan::bridge_name(networks_.at(1).id);
  const std::string mac = mac_of("h1", bridge);
  lab_.in("h1", "ip route add " + v4(2).str() + " dev " + bridge);
  lab_.in("e2", "ip neigh replace 192.168.90.11 dev eth0 lladdr " + mac);
  EXPECT_FALSE(ping(lab_.space("e2"), host4_, 84, kNotReached));
}

TEST_F(Macvlan, WhatTheKernelRefusesIsKnownWhenTheNetworkIsMade) {
  EXPECT_EQ(refusal({{"parent", "eth7"}}).code, ErrorClass::kNotFound);
  EXPECT_EQ(refusal({{"parent", "lo"}}).code, ErrorClass::kInvalidArgument);
  lab_.in("h1", "ip link add br9 type bridge");
  lab_.in("h1", "ip link add p9 type veth peer name q9");
  lab_.in("h1", "ip link set p9 master br9");
  const Error port = refusal({{"parent", "p9"}});
  EXPECT_EQ(port.code, ErrorClass::kConflict);
  EXPECT_NE(port.message.find("p9"), std::string::npos) << port.message;
  lab_.in("h1", "ip link add whole link q9 type macvlan mode passthru");
  EXPECT_EQ(refusal({{"parent", "q9"}}).code, ErrorClass::kConflict);
}

// One that has them makes them: the tests below.
TEST_F(Macvlan, WhatTheKernelLacksIsNamed) {
  apply();  // what is there at the start is not tried
  if (!has("ipvlan")) {
    const Error error = refusal({{"parent", "eth0"}}, "ipvlan");
    EXPECT_EQ(error.code, ErrorClass::kUnimplemented);
    EXPECT_NE(error.message.find("\"ipvlan\""), std::string::npos) << error.message;
  }
  if (!has("vlan id 100")) {
    const Error error = refusal({{"parent", "eth0.100"}});
    EXPECT_EQ(error.code, ErrorClass::kUnimplemented);
    EXPECT_NE(error.message.find("\"8021q\""), std::string::npos) << error.message;
  }
  add_network(1, {{"parent", "eth0"}});
  apply();
}

TEST_F(Macvlan, ATaggedParentIsMadeSharedAndRemoved) {
  if (!has("vlan id 100")) GTEST_SKIP() << "this kernel has no 802.1q";
  lab_.in("h2", "ip link add link eth0 name eth0.100 type vlan id 100");
  lab_.in("h2", "ip link set eth0.100 up");
  lab_.in("h2", "ip addr flush dev eth0");
  lab_.in("h2", "ip addr add 192.168.90.12/24 dev eth0.100");
  lab_.in("h2", "ip addr add fd90::12/64 dev eth0.100 nodad");
  const std::string before = picture();
  add_network(1, {{"parent", "eth0.100"}});
  add_network(2, {{"parent", "eth0.100"}, {"macvlan_mode", "private"}});
  add_endpoint(2, 1);
  add_endpoint(3, 2);
  apply();
  EXPECT_TRUE(on_the_lan(2));
  EXPECT_TRUE(on_the_lan(3));
  EXPECT_TRUE(reaches_neither(2, 3)) << "one of them is private";
  lab_.in("h1", "ip link del eth0.100");
  EXPECT_TRUE(on_the_lan(2));
  networks_.erase(1);
  const auto gone = std::find_if(state_.endpoints.begin(), state_.endpoints.end(),
                                 [](const auto& each) { return each->space.path.ends_with("e2"); });
  state_.endpoints.erase(gone);
  apply();
  EXPECT_TRUE(on_the_lan(3)) << "the other network needs the parent";
  depart_all();
  networks_.clear();
  apply();
  EXPECT_EQ(picture(), before);
  // One that is there is only used.
  lab_.in("h1", "ip link add link eth0 name eth0.100 type vlan id 100");
  lab_.in("h1", "ip link set eth0.100 up");
  add_network(3, {{"parent", "eth0.100"}});
  apply();
  networks_.clear();
  apply();
  EXPECT_NE(lab_.in("h1", "ip link show eth0.100"), "");
}

TEST_F(Macvlan, ATaggedParentStaysWhileAnotherIsUponIt) {
  if (!has("vlan id 100")) GTEST_SKIP() << "this kernel has no 802.1q";
  add_network(1, {{"parent", "eth0.100"}});
  apply();
  add_network(2, {{"parent", "eth0.100.200"}});
  apply();
  networks_.erase(1);
  apply();
  EXPECT_NE(lab_.in("h1", "ip -o link show type vlan").find("eth0.100.200"), std::string::npos);
  networks_.clear();
  apply();
  EXPECT_EQ(lab_.in("h1", "ip -o link show type vlan"), "");
}

TEST_F(Macvlan, IpvlanL2IsOnThePhysicalNetworkWithItsParentsMac) {
  if (!has("ipvlan")) GTEST_SKIP() << "this kernel has no ipvlan";
  add_network(1, {{"parent", "eth0"}, {"shoal.host_shim", "true"}}, "ipvlan");
  add_endpoint(2, 1);
  add_endpoint(3, 1);
  apply();
  EXPECT_TRUE(reaches(2, 3));
  EXPECT_TRUE(on_the_lan(2));
  EXPECT_TRUE(reaches_neither("e2", host4_, host6_));
  EXPECT_TRUE(reaches("h1", v4(2), v6(2))) << "by the shim";
  EXPECT_EQ(mac_of("e2", "eth0"), mac_of("h1", "eth0"));
  EXPECT_EQ(refusal({{"parent", "eth0"}}).code, ErrorClass::kConflict);
}

TEST_F(Macvlan, IpvlanPrivateAndVepaKeepEndpointsApart) {
  if (!has("ipvlan")) GTEST_SKIP() << "this kernel has no ipvlan";
  for (const char* flag : {"private", "vepa"}) {
    SCOPED_TRACE(flag);
    add_network(1, {{"parent", "eth0"}, {"ipvlan_flag", flag}}, "ipvlan");
    add_endpoint(2, 1);
    add_endpoint(3, 1);
    apply();
    EXPECT_TRUE(on_the_lan(2));
    EXPECT_TRUE(reaches_neither(2, 3));
    depart_all();
    networks_.clear();
    apply();
    state_.departed.clear();
  }
}

// The host routes; who is outside needs a route by it.
TEST_F(Macvlan, IpvlanL3IsRoutedByTheHost) {
  if (!has("ipvlan")) GTEST_SKIP() << "this kernel has no ipvlan";
  base4_ = "10.9.0.";
  base6_ = "fd09::d";
  lab_.in("h2", "ip route add 10.9.0.0/24 via 192.168.90.11");
  lab_.in("h2", "ip -6 route add fd09::/64 via fd90::11");
  for (const char* mode : {"l3", "l3s"}) {
    SCOPED_TRACE(mode);
    add_network(1, {{"parent", "eth0"}, {"ipvlan_mode", mode}}, "ipvlan").subnets = {
        {prefix("10.9.0.0/24"), ip("10.9.0.1"), {}, {}, {}},
        {prefix("fd09::/64"), ip("fd09::1"), {}, {}, {}}};
    add_endpoint(2, 1);
    add_endpoint(3, 1);
    apply();
    EXPECT_TRUE(reaches(2, 3));
    EXPECT_TRUE(on_the_lan(2));
    EXPECT_NE(lab_.in("e2", "ip route").find("default dev eth0"), std::string::npos);
    depart_all();
    networks_.clear();
    apply();
    state_.departed.clear();
  }
}

}  // namespace
}  // namespace shoal::testing
