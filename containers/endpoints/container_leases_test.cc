#include "containers/endpoints/container_leases.h"

#include <gtest/gtest.h>

#include "model/wire/common_wire.h"

namespace shoal::worker {
namespace {

class LeaseRecordTest : public testing::Test {
 protected:
  using enum LeaseReport::State;

  // This is a running container of 0.5.0, on two networks.
  LeaseRecordTest() {
    record_.mutable_spec()->set_name("db");
    record_.mutable_status()->set_state(containers::ContainerStatus::RUNNING);
    for (const char letter : {'a', 'b'}) {
      manager::Endpoint endpoint{EndpointId(std::string(kIdLength, letter)),
                                 NetworkId(std::string(kIdLength, 'n'))};
      endpoint.spec.name = "db";
      endpoint.addresses = {*Prefix::parse("10.0.0.2/24")};
      endpoint.mac = Mac::from_random(1);
      record_.mutable_spec()->add_networks()->set_network(std::string(1, letter));
      *record_.mutable_status()->add_endpoints() = manager::wire::to_wire(endpoint);
    }
    adopt_leases(record_);
  }

  LeaseVerdict report(LeaseReport::State state, bool can_attach = true) {
    return note_report(record_, 0, {state, state <= kDetached, can_attach, generation_});
  }
  int listed_networks() const { return as_connected(record_).spec().networks_size(); }

  containers::Container record_;
  std::optional<uint64_t> generation_ = 0;
};

TEST_F(LeaseRecordTest, AnUpgradedContainerHoldsItsLeasesUntilItStops) {
  EXPECT_EQ(held_leases(record_).size(), 2U);
  record_.mutable_status()->set_state(containers::ContainerStatus::EXITED);
  EXPECT_EQ(end_leases(record_).size(), 2U);
  EXPECT_TRUE(held_leases(record_).empty());
  EXPECT_FALSE(has_leases(record_));
  EXPECT_TRUE(claim_of(record_, "a", false).value_or(LeaseClaim()).last.has_value());
}

TEST_F(LeaseRecordTest, AnInterfaceKeepsItsNameUnlessAnOptionTakesPrecedence) {
  EXPECT_EQ(earlier_ifname(record_, "a", {}), "");
  note_report(record_, 0, {.state = kAttached, .held = true, .ifname = "eth2"});
  end_leases(record_);
  EXPECT_EQ(earlier_ifname(record_, "a", {}), "eth2");
  common::EndpointSpec& other = *record_.mutable_spec()->mutable_networks(1)->mutable_spec();
  auto& option = (*other.mutable_driver_options())["com.docker.network.endpoint.ifname"];
  option = "lan0";
  EXPECT_EQ(earlier_ifname(record_, "a", {}), "eth2");
  EXPECT_EQ(earlier_ifname(record_, "a", other), "");
  option = "eth2";
  EXPECT_EQ(earlier_ifname(record_, "a", {}), "");
}

TEST_F(LeaseRecordTest, ASuspendedNetworkIsNotListedUntilItReturns) {
  EXPECT_EQ(report(kSuspended), LeaseVerdict::kSettled);
  const containers::Container shown = as_connected(record_);
  ASSERT_EQ(shown.status().endpoints_size(), 1);
  EXPECT_EQ(shown.spec().networks(0).network(), "b");
  EXPECT_EQ(shown.status().endpoints(0).id(), std::string(kIdLength, 'b'));
  report(kAttached);
  EXPECT_EQ(listed_networks(), 2);
}

TEST_F(LeaseRecordTest, ARevokedLeaseIsReplacedWhenThatIsPossible) {
  EXPECT_EQ(report(kRevoked, false), LeaseVerdict::kWait);
  EXPECT_EQ(listed_networks(), 1);
  EXPECT_EQ(held_leases(record_).size(), 1U);
  EXPECT_EQ(report(kRevoked), LeaseVerdict::kReconnect);
}

TEST_F(LeaseRecordTest, AForcedDisconnectOutlastsTheDaemonAndAStop) {
  EXPECT_EQ(report(kDisconnected), LeaseVerdict::kSettled);
  EXPECT_FALSE(endpoint_to_review(record_, 0).has_value());
  end_leases(record_);
  EXPECT_TRUE(stays_off(record_, "a"));
}

TEST_F(LeaseRecordTest, ALossThatAnOlderReleaseSawIsNotUndone) {
  generation_.reset();
  EXPECT_EQ(report(kRevoked), LeaseVerdict::kSettled);
  EXPECT_EQ(listed_networks(), 1);
  EXPECT_FALSE(stays_off(record_, "a"));
}

}  // namespace
}  // namespace shoal::worker
