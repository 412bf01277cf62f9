#include "worker/assembly/node_location.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

struct NodeLocationTest : testing::Test {
  static HostPort at(uint32_t host) { return {Ip::v4(0x0a000000 + host), 2377}; }
  static manager::Node cached(const char* id, std::optional<HostPort> control) {
    manager::Node node;
    node.id = NodeId(id);
    node.addresses.control = control;
    return node;
  }

  const NodeId self{"self"};
  NodeLocation location{.is_manager = true,
                        .advertise = at(1),
                        .listen = {Ip::v4(0), 2378},
                        .gossip_port = 7946,
                        .data_path = at(9).ip,
                        .alternates = {"manager.example:2377"},
                        .source = at(1).ip,
                        .mtu = 1500};
};

TEST_F(NodeLocationTest, OnlyAManagerReportsItsClusterPort) {
  EXPECT_EQ(location.addresses().control, at(1));
  EXPECT_EQ(location.addresses().alternates, location.alternates);
  location.is_manager = false;
  EXPECT_FALSE(location.addresses().control);
  EXPECT_TRUE(location.addresses().alternates.empty());
  EXPECT_EQ(location.addresses().gossip, (HostPort{at(1).ip, 7946}));
  EXPECT_EQ(location.addresses().data_path, at(9).ip);
}

TEST_F(NodeLocationTest, AManagerThatLacksItsAdvertisedAddressDialsItsListener) {
  EXPECT_EQ(location.own_manager(), at(1));
  location.mtu = 0;
  EXPECT_EQ(location.own_manager().str(), "127.0.0.1:2378");
  location.mtu = 1500;
  location.source = at(5).ip;
  location.listen = at(5);
  EXPECT_EQ(location.own_manager(), at(5));
}

TEST_F(NodeLocationTest, TheOwnManagerComesFirstThenTheCacheThenTheIdentity) {
  const std::vector nodes{cached("a", at(3)), cached("self", at(1)), cached("b", std::nullopt)};
  const std::vector remembered{at(2), at(3), at(1)};
  EXPECT_EQ(first_managers(self, location, nodes, remembered, false).addresses,
            (std::vector{at(1), at(3), at(2)}));
  location.is_manager = false;
  EXPECT_EQ(first_managers(self, location, nodes, remembered, false).addresses,
            (std::vector{at(3), at(2)}));
}

TEST_F(NodeLocationTest, OnlyACopyAtAnotherAddressAsksItsOriginal) {
  const FirstManagers copy = first_managers(self, location, {cached("self", at(7))}, {}, true);
  EXPECT_EQ(copy.original, at(7));
  EXPECT_EQ(copy.addresses, (std::vector{at(1), at(7)}));

  const FirstManagers moved = first_managers(self, location, {cached("self", at(7))}, {}, false);
  EXPECT_FALSE(moved.original);
  EXPECT_EQ(moved.addresses, std::vector{at(1)});
  EXPECT_FALSE(first_managers(self, location, {cached("self", at(1))}, {}, true).original);
}

}  // namespace
}  // namespace shoal::worker
