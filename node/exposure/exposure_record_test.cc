#include "node/exposure/exposure_record.h"

#include <gtest/gtest.h>

#include <array>

#include "model/overlay_client.h"
#include "model/rules/rules.h"
#include "model/wire/common_wire.h"

namespace shoal::node {
namespace {

resources::ExposedNetwork exposed_shop() {
  const std::array<uint8_t, 16> random{1, 2, 3};
  manager::Endpoint endpoint;
  endpoint.id = EndpointId::from_random(random);
  endpoint.network_id = NetworkId::from_random(random);
  endpoint.node_id = NodeId::from_random(random);
  endpoint.spec.name = "host-h2";
  endpoint.addresses = {*Prefix::parse("10.0.1.7/24")};
  endpoint.mac = Mac::from_random(7);
  resources::ExposedNetwork record;
  record.set_network("shop");
  record.set_generation(3);
  *record.mutable_endpoint() = manager::wire::to_wire(endpoint);
  return record;
}

TEST(ExposureRecord, KeepsTheLeaseAndNotTheProblem) {
  resources::ExposedNetwork record = exposed_shop();
  record.set_problem("no manager");
  const auto decoded = decode_exposure(encode_exposure(record), "file");
  ASSERT_TRUE(decoded.ok()) << decoded.error().message;
  EXPECT_EQ(decoded->problem(), "");
  const auto lease = lease_of_exposure(*decoded);
  ASSERT_TRUE(lease.ok());
  EXPECT_EQ(lease->endpoint.addresses.at(0).str(), "10.0.1.7/24");
  EXPECT_EQ(lease->generation.value_or(0), 3U);
}

TEST(ExposureRecord, DamageIsDataLoss) {
  std::string file = encode_exposure(exposed_shop());
  file.pop_back();
  EXPECT_EQ(decode_exposure(file, "file").error().code, ErrorClass::kDataLoss);
  EXPECT_EQ(decode_exposure(encode_exposure({}), "file").error().code, ErrorClass::kDataLoss);
}

TEST(ExposureRecord, OnlyAnOperatorEndsAnExposure) {
  using State = worker::LeaseReport::State;
  const auto step = [](State state, bool can_attach, bool has_netns) {
    return next_exposure_step({.state = state, .can_attach = can_attach}, has_netns);
  };
  EXPECT_EQ(step(State::kAttached, false, true), ExposureStep::kConnect);
  EXPECT_EQ(step(State::kAttached, true, false), ExposureStep::kPark);
  EXPECT_EQ(step(State::kDetached, true, false), ExposureStep::kAttach);
  EXPECT_EQ(step(State::kRevoked, true, true), ExposureStep::kAttach);
  EXPECT_EQ(step(State::kRevoked, false, true), ExposureStep::kWait);
  EXPECT_EQ(step(State::kSuspended, true, true), ExposureStep::kWait);
  EXPECT_EQ(step(State::kDisconnected, true, true), ExposureStep::kEnd);
}

TEST(ExposureRecord, AnyHostnameGivesAValidEndpointName) {
  EXPECT_EQ(manager::client_name("host", "h2.example.org"), "host-h2-example-org");
  for (const std::string& hostname : {std::string(), std::string("a b\n"), std::string(300, 'x')}) {
    EXPECT_TRUE(manager::check_endpoint_name(manager::client_name("host", hostname)).ok());
  }
}

}  // namespace
}  // namespace shoal::node
