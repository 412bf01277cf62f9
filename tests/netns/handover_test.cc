// Endpoints whose interface another runtime moves and configures. `ip` plays dockerd.
#include "tests/netns/lab.h"
#include "tests/netns/probe.h"
#include "vxlan/model/model.h"

namespace shoal::testing {
namespace {

// The endpoint on host 1 is handed over. Host 2 has an ordinary one in another subnet.
class Handover : public ::testing::Test {
 protected:
  Handover() {
    network_ = topology_.add_network(1, {"10.0.1.0/24", "10.0.2.0/24", "fd01::/64"});
    id_ = topology_.add_endpoint(1, 1, network_, {"10.0.1.1/24", "fd01::1/64"});
    topology_.add_endpoint(2, 2, network_, {"10.0.2.2/24", "fd01::2/64"});
    name_ = vxlan::handover_name(id_);
    own().handed_over = true;
    own().space = {};
    set_state(lab_.start(2), topology_.state_of(2));
    restart();
    EXPECT_EQ(apply().attached[id_], (worker::AttachedInterface{name_, 1450}));
    own().established = true;
  }

  worker::LocalEndpoint& own() { return topology_.endpoint(id_); }
  void restart() {
    lab_.stop(1);
    plane_ = &lab_.start(1);
  }
  worker::PassResult apply() { return set_state(*plane_, topology_.state_of(1)); }
  void join() {
    own().space.path = lab_.path("e1");
    own().dns_port = 5353;
    EXPECT_TRUE(apply().failures().empty());
  }
  // These commands fail if an address or the route exists, as dockerd does.
  void move_in() {
    lab_.in("h1", "ip link set " + name_ + " netns " + lab_.path("e1"));
    for (const std::string& command :
         {"ip link set " + name_ + " name eth0",
          std::string("sysctl -qw net.ipv6.conf.all.disable_ipv6=1"),
          std::string(
              "sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0 net.ipv6.conf.lo.disable_ipv6=0"),
          std::string("ip link set lo up"), std::string("ip address add 10.0.1.1/24 dev eth0"),
          std::string("ip link set eth0 up")}) {
      lab_.in("e1", command);
    }
  }
  void move_out() {
    lab_.in("e1", "ip link set eth0 down");
    lab_.in("e1", "ip link set eth0 name " + name_);
    lab_.in("e1", "ip link set " + name_ + " netns " + lab_.path("h1"));
  }
  bool reaches(const std::string& address) {
    return eventually([&] { return ping(lab_.space("e1"), ip(address)); });
  }
  bool shows(const std::string& space, const std::string& text) {
    return lab_.in(space, "ip -o link").find(text) != std::string::npos;
  }

  Lab lab_{2};
  Topology topology_{lab_};
  NetworkId network_;
  EndpointId id_;
  std::string name_;
  worker::DataPlane* plane_ = nullptr;
};

TEST_F(Handover, TheRuntimesSetupIsCompletedAndIsNoRepair) {
  EXPECT_TRUE(shows("h1", "mtu 1450 qdisc noop state DOWN"));
  EXPECT_TRUE(shows("h1", own().mac.str()));
  join();
  EXPECT_NE(lab_.in("e1", "nft list ruleset").find("5353"), std::string::npos);
  move_in();
  for (const char* address : {"10.0.2.2", "fd01::2", "fd01::1"}) EXPECT_TRUE(reaches(address));
  // dockerd adds its routes last, and may lose the race.
  lab_.in("e1", "ip route add 10.0.2.0/24 dev eth0");
  EXPECT_EQ(lab_.repairs(1), 0U);
  restart();
  EXPECT_EQ(apply().ops, 0U);
  move_out();
  own().space = {};
  own().dns_port = 0;
  EXPECT_TRUE(apply().failures().empty());
  EXPECT_TRUE(shows("h1", name_));
  EXPECT_EQ(lab_.in("e1", "nft list ruleset"), "");
  EXPECT_EQ(lab_.repairs(1), 0U);
  EXPECT_TRUE(lab_.gone(1).empty());
}

TEST_F(Handover, ThePortIsRepairedButARemovedAddressIsNot) {
  join();
  move_in();
  ASSERT_TRUE(reaches("fd01::2"));
  ASSERT_TRUE(apply().failures().empty());
  lab_.in("e1", "ip address del fd01::1/64 dev eth0");
  lab_.in_overlay(1, network_, "ip link set " + vxlan::port_name(id_) + " nomaster");
  EXPECT_TRUE(reaches("10.0.2.2"));
  EXPECT_TRUE(eventually([&] { return lab_.repairs(1) > 0; }));
  restart();
  EXPECT_EQ(apply().ops, 0U);
  EXPECT_EQ(lab_.in("e1", "ip -6 address show dev eth0 scope global"), "");
}

TEST_F(Handover, TheMtuIsFollowedInTheHostAndInTheContainer) {
  topology_.networks[0].underlay_mtu = 1400;
  apply();
  EXPECT_TRUE(shows("h1", "mtu 1350"));
  join();
  move_in();
  restart();
  topology_.networks[0].underlay_mtu = 1500;
  apply();
  EXPECT_TRUE(shows("e1", "mtu 1450"));
}

TEST_F(Handover, AVanishedPairIsReportedAndNotCreatedAgain) {
  move_in();
  lab_.remove_namespace("e1");
  ASSERT_TRUE(eventually([&] { return lab_.gone(1).size() == 1; }));
  EXPECT_TRUE(apply().gone.contains(id_));
  restart();
  EXPECT_TRUE(apply().gone.contains(id_)) << "as after a reboot";
  EXPECT_FALSE(shows("h1", name_));
}

TEST_F(Handover, RemovalFindsThePairAnywhereBeforeTheStateIsComplete) {
  topology_.add_endpoint(3, 1, network_, {"10.0.1.3/24"});
  move_in();
  restart();
  topology_.remove(id_);
  worker::WorkerState state = topology_.state_of(1);
  state.complete = false;
  state.departed = {{id_, network_}};
  EXPECT_TRUE(set_state(*plane_, state).departed.contains(id_));
  EXPECT_FALSE(shows("e1", "eth0"));
}

}  // namespace
}  // namespace shoal::testing
