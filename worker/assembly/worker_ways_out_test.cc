// Which namespaces a Worker wants led out of their overlays.
#include <gtest/gtest.h>

#include "worker/assembly/worker.h"
#include "worker/assembly/worker_test_host.h"

namespace shoal::worker {
namespace {

using Paths = std::set<std::string>;

TEST(Worker, ANamespaceOnAnOverlayThatIsNotInternalIsLedOut) {
  Host host;
  ASSERT_TRUE(host.attach("back", "/ns/a", "safe").ok());
  EXPECT_EQ(host.ways_out.led, Paths());
  EXPECT_FALSE(host.resolvers.served.begin()->second.may_forward);
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  EXPECT_EQ(host.ways_out.led, Paths{"/ns/a"});
  EXPECT_TRUE(host.resolvers.served.begin()->second.may_forward);
  ASSERT_TRUE(host.detach("web").ok());
  EXPECT_EQ(host.ways_out.led, Paths());
}

TEST(Worker, WithoutAWayOutTheOverlayServes) {
  Host host;
  host.ways_out.error = resource_exhausted("no subnet is free");
  EXPECT_TRUE(host.attach("front", "/ns/a", "web").ok());
}

TEST(Worker, AFullGatewayBridgeRefusesAllButInternalNetworks) {
  Host host;
  host.ways_out.room = resource_exhausted("the bridge is full");
  const auto refused = host.attach("front", "/ns/a", "web");
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().message, "the bridge is full");
  EXPECT_EQ(host.ways_out.led, Paths());
  EXPECT_TRUE(host.attach("back", "/ns/a", "web").ok());
}

TEST(Worker, PortsOfAnOverlaysEndpointArePublishedByItsWayOut) {
  Host host;
  const auto web = host.attach("front", "/ns/a", "web", {"8080:80"});
  ASSERT_TRUE(web.ok()) << web.error().message;
  EXPECT_EQ(web->endpoint.ports, std::vector<std::string>{"8080:80"});
  EXPECT_TRUE(host.ways_out.published.contains(web->endpoint.id));
  host.ways_out.published.clear();
  host.boot(host.disk.saved, true);
  EXPECT_TRUE(host.ways_out.published.contains(web->endpoint.id)) << "again after a start";
  ASSERT_TRUE(host.detach("web").ok());
  EXPECT_TRUE(host.ways_out.published.empty());
  host.expect_clean();
}

TEST(Worker, PortsThatCannotBePublishedFailTheAttach) {
  Host host;
  const auto internal = host.attach("back", "/ns/a", "safe", {"8080:80"});
  EXPECT_EQ(internal.error().code, ErrorClass::kInvalidArgument);
  EXPECT_NE(internal.error().message.find("internal"), std::string::npos);
  EXPECT_EQ(host.managers.attach_calls, 0);
  host.ways_out.error = already_exists("port 8080 is in use");
  EXPECT_EQ(host.attach("front", "/ns/a", "web", {"8080:80"}).error().code,
            ErrorClass::kAlreadyExists);
  host.expect_clean();
}

TEST(Worker, WhatFailedIsNotLedOut) {
  Host host;
  host.kernel.endpoint_error = internal_error("no veth");
  EXPECT_FALSE(host.attach("front", "/ns/a", "web").ok());
  EXPECT_EQ(host.ways_out.led, Paths());
}

// A network that is internal must not be led out, and one that is not must stay so.
TEST(Worker, WaysOutStayAsTheyAreUntilTheirNetworksAreKnown) {
  Host host;
  ASSERT_TRUE(host.attach("front", "/ns/a", "web").ok());
  host.worker.reset();  // what it has not cached yet it writes when it stops
  host.disk.assignments = {};
  host.ways_out.settled = false;
  host.ways_out.led.clear();
  host.boot(host.disk.saved, false);
  EXPECT_FALSE(host.ways_out.settled);
  host.connect();
  EXPECT_TRUE(host.ways_out.settled);
  EXPECT_EQ(host.ways_out.led, Paths{"/ns/a"});
}

}  // namespace
}  // namespace shoal::worker
