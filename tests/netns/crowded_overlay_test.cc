// On an overlay with many endpoints, the data plane's work follows what changed, and drift is still
// repaired.
#include <numeric>

#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "vxlan/netlink/socket.h"
#include "worker/kernel/plane_stats.h"

namespace shoal::testing {
namespace crowded_overlay_test {

// This is more than the number of ports up to which every address is announced.
constexpr int kLocals = 70;
constexpr int kRemotes = 600;

void add_remotes(worker::WorkerState& state, const NetworkId& network, const Ip& vtep, int count) {
  for (int i = 0; i < count; ++i) {
    const auto high = static_cast<uint8_t>(1 + (i >> 8));
    const auto low = static_cast<uint8_t>(i);
    state.remote.push_back(
        {network, {Ip::v4({10, 0, high, low})}, Mac({2, 1, 0, 0, high, low}), vtep});
  }
}

uint64_t passes() {
  const auto counts = worker::PlaneStats::of_process().reconcilers().at("data_plane").passes;
  return std::reduce(counts.begin(), counts.end());
}

class CrowdedOverlay : public ::testing::Test {
 protected:
  // By default no periodic pass runs, so only notifications cause repairs.
  void start(std::chrono::milliseconds period = std::chrono::hours(1)) {
    lab_.set_full_pass(period);
    for (int number = 1; number <= kLocals; ++number) add_local(number, number);
    plane_ = &lab_.start(1);
    apply();
    await_repairs();
  }
  EndpointId add_local(int number, int address) {
    return topology_.add_endpoint(number, 1, network_,
                                  {"10.0.0." + std::to_string(address) + "/16"});
  }
  worker::WorkerState state() const {
    worker::WorkerState state = topology_.state_of(1);
    add_remotes(state, network_, topology_.vtep(2), remotes_);
    return state;
  }
  size_t apply() {
    const worker::PassResult result = set_state(*plane_, state());
    EXPECT_EQ(result.failures(), std::set<std::string>());
    return result.ops;
  }
  // The pass that repairs this drift has also handled all earlier notifications.
  void await_repairs() {
    const size_t before = lab_.repairs(1);
    in_overlay("ip link set veend9x00000 down");
    EXPECT_TRUE(eventually([&] { return lab_.repairs(1) > before; }));
  }
  std::string in_overlay(const std::string& commands) const {
    return lab_.in_overlay(1, network_, "sh -c '" + commands + "'");
  }
  std::string tables() const {
    return in_overlay(
        "bridge fdb | grep -E \"static|dst\" | sort; ip neigh show nud permanent | sort; "
        "ip -o link show up | grep -c \"mtu 1450.*master br0\"; ip -o link | wc -l");
  }

  Lab lab_{1};
  Topology topology_{lab_};
  const NetworkId network_ = topology_.add_network(1, {"10.0.0.0/16"});
  int remotes_ = kRemotes;
  worker::DataPlane* plane_ = nullptr;
};

TEST_F(CrowdedOverlay, AChangeReadsNothingAboutOtherEndpoints) {
  start();
  const auto before = vxlan::NetlinkUsage::now();
  const EndpointId id = add_local(kLocals + 1, kLocals + 1);
  apply();
  ++remotes_;
  EXPECT_EQ(apply(), 2U);
  await_repairs();
  topology_.remove(id);
  EXPECT_EQ(apply(), 1U);
  --remotes_;
  EXPECT_EQ(apply(), 2U);
  await_repairs();
  // One dump of the links returns kLocals messages, and one check of each endpoint takes several
  // requests.
  EXPECT_LT(vxlan::NetlinkUsage::now().answers - before.answers, uint64_t{kLocals});
  EXPECT_LT(vxlan::NetlinkUsage::now().requests - before.requests, uint64_t{3} * kLocals);
}

TEST_F(CrowdedOverlay, NotificationsAloneRepairDrift) {
  start();
  const std::string wanted = tables();
  for (const std::string damage : {
           "ip link del veend5x00000",
           "ip link set veend5x00000 nomaster",
           "ip link set veend5x00000 mtu 1400",
           "ip link set veend5x00000 down name renamed",
           "bridge fdb del 02:00:00:00:00:05 dev veend5x00000 master",
           "bridge fdb replace 02:00:00:00:00:05 dev veend6x00000 master static",
           "bridge fdb replace 02:00:00:00:00:05 dev veend6x00000 master permanent",
           "bridge fdb replace 02:00:00:00:00:05 dev br0 self permanent",
           "bridge fdb add 02:00:00:00:99:99 dev veend6x00000 master static",
           "bridge fdb del 02:01:00:00:01:07 dev vxlan0 self dst 192.168.90.12",
           "bridge fdb replace 02:01:00:00:01:07 dev vxlan0 self dst 192.168.90.77",
           "ip neigh replace 10.0.1.7 dev vxlan0 lladdr 02:01:00:00:01:07 nud stale",
           "ip neigh add 10.0.9.9 dev vxlan0 lladdr 02:00:00:00:99:99",
           "ip link add ve0123456789 type veth peer name stray",
           "ip link set vxlan0 down; ip link set vxlan0 up",
           "ip link del vxlan0",
           "ip link del br0",
       }) {
    in_overlay(damage);
    EXPECT_TRUE(eventually([&] { return tables() == wanted; })) << damage;
  }
  EXPECT_TRUE(eventually([&] { return ping(lab_.space("e5"), ip("10.0.0.6")); }));
}

TEST_F(CrowdedOverlay, ThePeriodicPassReachesEveryEndpoint) {
  start(std::chrono::milliseconds(20));
  // The kernel does not notify this setting.
  const std::string files = "/proc/sys/net/ipv6/conf/ve*/accept_ra";
  in_overlay("for file in " + files + "; do echo 1 > $file; done");
  EXPECT_TRUE(eventually([&] { return in_overlay("cat " + files + " | sort -u") == "0\n"; }));
}

TEST_F(CrowdedOverlay, ThePeriodicPassChecksTheDevicesBetweenDumps) {
  // With this period, the next dump is due only after two minutes.
  start(std::chrono::seconds(1));
  const std::string file = "/proc/sys/net/ipv6/conf/vxlan0/accept_ra";
  in_overlay("echo 1 > " + file);
  EXPECT_TRUE(eventually([&] { return in_overlay("cat " + file) == "0\n"; }));
}

TEST(CrowdedOverlayOfOneEndpoint, IsRarelyDumped) {
  Lab lab(1);
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.0.0/16"});
  topology.add_endpoint(1, 1, network, {"10.0.0.1/16"});
  worker::WorkerState state = topology.state_of(1);
  add_remotes(state, network, topology.vtep(2), kRemotes);
  lab.set_full_pass(std::chrono::milliseconds(5));
  EXPECT_EQ(set_state(lab.start(1), state).failures(), std::set<std::string>());
  const uint64_t first = passes();
  const auto before = vxlan::NetlinkUsage::now();
  ASSERT_TRUE(eventually([&] { return passes() >= first + 64; }));
  const uint64_t answers = vxlan::NetlinkUsage::now().answers - before.answers;
  // A dump returns two entries for each remote endpoint.
  EXPECT_LT(answers / (passes() - first), uint64_t{2} * kRemotes / 16);
}

TEST(CrowdedEncryptedOverlay, TheTunnelFollowsSingleEndpointsWithoutAPeriodicPass) {
  Lab lab(2);
  lab.set_full_pass(std::chrono::hours(1));
  Topology topology(lab);
  const NetworkId network = topology.add_network(1, {"10.0.0.0/16"});
  topology.networks[0].encrypted = true;
  topology.add_endpoint(1, 1, network, {"10.0.0.1/16"});
  topology.add_endpoint(2, 2, network, {"10.0.0.2/16"});
  topology.apply(2);
  for (int number = 3; number <= 4; ++number) {
    const EndpointId id = topology.add_endpoint(number, 2, network, {"10.0.0.3/16"});
    topology.apply(2);
    EXPECT_TRUE(eventually([&] { return ping(lab.space("e1"), ip("10.0.0.3")); }));
    topology.remove(id);
    topology.apply(2);
  }
  EXPECT_TRUE(eventually([&] { return ping(lab.space("e1"), ip("10.0.0.2")); }));
}

TEST_F(CrowdedOverlay, OnlyAnAddressThatWasUsedBeforeIsAnnounced) {
  start();
  const auto received = [&] {
    return lab_.in("e2", "ip -s -j link show eth0 | jq '.[0].stats64.rx.packets'");
  };
  const std::string before = received();
  const EndpointId first = add_local(101, 200);
  ++remotes_;
  apply();
  EXPECT_EQ(received(), before);
  ASSERT_TRUE(eventually([&] { return ping(lab_.space("e1"), ip("10.0.0.200")); }));
  topology_.remove(first);
  add_local(102, 200);
  apply();
  EXPECT_TRUE(eventually([&] {
    return lab_.in("e1", "ip neigh show 10.0.0.200").find("02:00:00:00:00:66") != std::string::npos;
  }));
}

TEST_F(CrowdedOverlay, AdoptionAndRemovalAreLinear) {
  start();
  lab_.stop(1);
  plane_ = &lab_.start(1);
  const auto before = vxlan::NetlinkUsage::now();
  EXPECT_EQ(apply(), 0U);
  worker::WorkerState one = state();
  one.local = {one.local[0]};
  EXPECT_EQ(set_state(*plane_, one).ops, size_t{kLocals - 1});
  EXPECT_EQ(in_overlay("ip -o link show type veth | wc -l"), "1\n");
  EXPECT_LT(vxlan::NetlinkUsage::now().answers - before.answers,
            uint64_t{20} * kLocals + uint64_t{3} * kRemotes);
}

}  // namespace crowded_overlay_test
}  // namespace shoal::testing
