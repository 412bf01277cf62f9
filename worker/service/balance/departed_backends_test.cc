#include "worker/service/balance/departed_backends.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

// Task N runs on node N and has the address 10.0.0.N.
class DepartedBackendsTest : public ::testing::Test {
 protected:
  static Ip address(uint32_t task) { return Ip::v4(0x0a000000 + task); }
  static NodeId node(uint32_t task) { return NodeId(std::to_string(task)); }

  void serve(const char* service, const std::vector<uint32_t>& tasks) {
    ServiceView view;
    view.id = ServiceId(service);
    for (const uint32_t task : tasks) {
      const manager::TaskId id(std::to_string(task));
      view.backends.insert({id, node(task), {{network_, {address(task)}}}});
    }
    departed_.follow(catalogue_.apply({.services = {view}}).backends);
  }
  std::set<Ip> lost() {
    const auto exists = [this](const NetworkId&, const Ip& ip) { return !gone_.contains(ip); };
    return departed_.take_lost(failed_, exists)[network_];
  }

  const NetworkId network_{"front"};
  Catalogue catalogue_;
  std::set<NodeId> failed_;
  std::set<Ip> gone_;
  DepartedBackends departed_;
};

TEST_F(DepartedBackendsTest, AnOutageLosesNothingUntilTheTaskIsReplaced) {
  serve("db", {1, 2});
  failed_ = {node(1)};
  serve("db", {1, 2, 4});
  EXPECT_TRUE(lost().empty());
  serve("db", {2, 3, 4});
  EXPECT_EQ(lost(), std::set{address(1)});
  EXPECT_TRUE(departed_.empty());
}

TEST_F(DepartedBackendsTest, ATaskDrainsUntilItsNodeFailsOrItsEndpointIsGone) {
  serve("db", {1, 2});
  serve("db", {3});
  EXPECT_TRUE(lost().empty());
  failed_ = {node(1)};
  EXPECT_EQ(lost(), std::set{address(1)});
  gone_ = {address(2)};
  EXPECT_EQ(lost(), std::set{address(2)});
}

TEST_F(DepartedBackendsTest, AnAddressThatServesAgainIsNotLost) {
  serve("db", {1, 2});
  serve("db", {});
  serve("db", {1});
  serve("cache", {2});
  failed_ = {node(1), node(2)};
  EXPECT_TRUE(lost().empty());
}

TEST_F(DepartedBackendsTest, TheTasksOfRemovedServicesDepart) {
  serve("a", {1});
  serve("b", {2});
  serve("c", {3});
  departed_.follow(
      catalogue_.apply({.removed_services = {ServiceId("a"), ServiceId("c")}}).backends);
  failed_ = {node(1), node(2), node(3)};
  EXPECT_EQ(lost(), (std::set{address(1), address(3)}));
}

}  // namespace
}  // namespace shoal::worker
