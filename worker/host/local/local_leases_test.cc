// The leases of containers on local networks.
#include <gtest/gtest.h>

#include "worker/host/local/local_networks_fixture.h"

namespace shoal::worker {
namespace {

class LocalLeaseTest : public LocalNetworksTest {
 protected:
  LocalLeaseTest() { EXPECT_TRUE(create("front").ok()); }

  manager::Endpoint run(const std::string& network, const manager::Endpoint* last = nullptr) {
    AttachRequest request{.network = network, .space = {.path = "/ns/a"}};
    request.spec.name = "db";
    request.claim = LeaseClaim();
    if (last != nullptr) request.claim->last = StoredLease{*last};
    manager::Endpoint out;
    local_->attach(request, [&](const Result<Attached>& attached) {
      ASSERT_TRUE(attached.ok()) << attached.error().message;
      out = attached->endpoint;
    });
    loop_.run();
    return out;
  }
  void park(const manager::Endpoint& endpoint) {
    sandboxes_.leases().park(endpoint.id, [](const Status&) {});
    loop_.run();
  }
  void stop(const manager::Endpoint& endpoint) {
    park(endpoint);
    sandboxes_.leases().release(endpoint.id, [](const Status&) {});
    loop_.run();
  }
  Result<Attached> take_address_of(const manager::Endpoint& endpoint) {
    return attach_with("front", "other", "/ns/b", {.addresses = {endpoint.addresses.at(0).ip}});
  }
};

TEST_F(LocalLeaseTest, AParkedLeaseKeepsItsAddressAndItsMac) {
  const manager::Endpoint first = run("front");
  park(first);
  EXPECT_EQ(take_address_of(first).error().code, ErrorClass::kAlreadyExists);
  const manager::Endpoint second = run("front", &first);
  EXPECT_EQ(second.addresses, first.addresses);
  EXPECT_EQ(second.mac, first.mac);
}

TEST_F(LocalLeaseTest, AStoppedContainerBlocksNothing) {
  const manager::Endpoint first = run("front");
  stop(first);
  const manager::Endpoint second = run("front", &first);
  EXPECT_EQ(second.addresses, first.addresses);
  stop(second);
  ASSERT_TRUE(take_address_of(first).ok());
  const manager::Endpoint third = run("front", &second);
  EXPECT_NE(third.addresses, first.addresses);
  stop(third);
  ASSERT_TRUE(detach("front", "other").ok());
  EXPECT_TRUE(remove("front").ok());
}

TEST_F(LocalLeaseTest, ALastAddressYieldsToAFixedOne) {
  const manager::Endpoint first = run("front");
  stop(first);
  local_->set_fixed_addresses({first.addresses.at(0).ip});
  EXPECT_NE(run("front", &first).addresses, first.addresses);
}

TEST_F(LocalLeaseTest, ARestoredLeaseIsReservedBeforeItsContainerStarts) {
  const manager::Endpoint first = run("front");
  stop(first);
  start();
  sandboxes_.leases().restore({StoredLease{first}});
  EXPECT_NE(attach("front", "other", "/ns/b")->endpoint.addresses, first.addresses);
  EXPECT_EQ(run("front", &first).addresses, first.addresses);
}

TEST_F(LocalLeaseTest, AParkedLeaseDoesNotKeepTheDefaultBridgeOnAHostRoute) {
  const manager::Endpoint first = run("bridge");
  park(first);
  kernel_.routes = {local_->book().network(first.network_id)->subnets.at(0).prefix};
  EXPECT_FALSE(kernel_.routes[0].contains(run("bridge", &first).addresses.at(0).ip));
}

}  // namespace
}  // namespace shoal::worker
