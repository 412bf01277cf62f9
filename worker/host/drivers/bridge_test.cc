#include "worker/host/drivers/bridge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "worker/host/drivers/bridge_options.h"

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr char kMtu[] = "com.docker.network.driver.mtu";
constexpr char kName[] = "com.docker.network.bridge.name";

Prefix prefix(const std::string& text) { return *Prefix::parse(text); }
Ip ip(const std::string& text) { return *Ip::parse(text); }

manager::Network bridge_network(std::map<std::string, std::string> options = {}) {
  manager::Network out;
  out.id = NetworkId("abcdefghijklmnopqrstuvwxy");
  out.spec.name = "shop";
  out.spec.driver = "bridge";
  out.spec.options = std::move(options);
  out.subnets = {{prefix("172.18.0.0/16"), ip("172.18.0.1"), {}, {}, {}},
                 {prefix("fd00::/64"), ip("fd00::1"), {}, {}, {}}};
  return out;
}

Placement placement() {
  return {EndpointId("eeeeeeeeeeeeeeeeeeeeeeeee"),
          Mac({2, 0, 0, 0, 0, 1}),
          {prefix("172.18.0.2/16"), prefix("fd00::2/64")},
          "",
          true};
}

TEST(BridgeOptionsTest, DefaultsAreDockers) {
  const BridgeOptions options = *parse_bridge_options({});
  EXPECT_TRUE(options.masquerade);
  EXPECT_TRUE(options.icc);
  EXPECT_FALSE(options.inhibit_ipv4);
  EXPECT_EQ(options.mtu, 1500U);
  EXPECT_EQ(options.ifname_prefix, "eth");
}

TEST(BridgeOptionsTest, ABadValueIsRefusedWithTheRule) {
  const std::vector<std::pair<std::string, std::string>> bad = {
      {kMtu, "67"},
      {kMtu, "65536"},
      {kMtu, "-1"},
      {kMtu, "1500 "},
      {kMtu, ""},
      {kName, ""},
      {kName, ".."},
      {kName, "a/b"},
      {kName, "a b"},
      {kName, std::string(16, 'x')},
      {kName, "a\"b"},
      {"com.docker.network.bridge.enable_icc", "yes"},
      {"com.docker.network.bridge.gateway_mode_ipv4", "nated"},
      {"com.docker.network.bridge.trusted_host_interfaces", "eth0::eth1"},
      {"com.docker.network.bridge.trusted_host_interfaces", "eth*"},
      {"com.docker.network.host_ipv4", "fd00::1"},
      {"com.docker.network.host_ipv6", "10.0.0.1"},
      {"com.docker.network.container_iface_prefix", std::string(12, 'e')}};
  for (const auto& [key, value] : bad) {
    const auto parsed = parse_bridge_options({{key, value}});
    ASSERT_FALSE(parsed.ok()) << key << "=" << value;
    EXPECT_EQ(parsed.error().code, ErrorClass::kInvalidArgument);
    EXPECT_THAT(parsed.error().message, HasSubstr(key));
  }
  EXPECT_EQ(parse_bridge_options({{kMtu, "0"}})->mtu, 1500U);
  EXPECT_EQ(parse_bridge_options({{kMtu, "9000"}})->mtu, 9000U);
}

TEST(BridgeOptionsTest, AnUnknownKeyNamesTheNearest) {
  const auto parsed = parse_bridge_options({{"com.docker.network.bridge.enable_ic", "1"}});
  EXPECT_EQ(parsed.error().code, ErrorClass::kInvalidArgument);
  EXPECT_THAT(parsed.error().message, HasSubstr("\"com.docker.network.bridge.enable_icc\""));
  EXPECT_EQ(parse_bridge_options({{"com.docker.network.bridge.default_bridge", "1"}}).error().code,
            ErrorClass::kUnimplemented);
}

TEST(BridgeDriverTest, SpecsThatABridgeCannotBe) {
  const BridgeDriver driver;
  manager::NetworkSpec spec;
  spec.driver = "bridge";
  EXPECT_TRUE(driver.validate(spec).ok());
  spec.subnets.resize(2);
  spec.subnets[0].subnet = prefix("10.1.0.0/24");
  spec.subnets[1].subnet = prefix("10.2.0.0/24");
  EXPECT_THAT(driver.validate(spec).error().message, HasSubstr("one IPv4 subnet"));
  spec.subnets[1].subnet = prefix("fd00::/64");
  EXPECT_TRUE(driver.validate(spec).ok());
  spec.options[kMtu] = "1279";
  EXPECT_THAT(driver.validate(spec).error().message, HasSubstr("1280"));
  spec.options.clear();
  spec.ingress = true;
  EXPECT_EQ(driver.validate(spec).error().code, ErrorClass::kInvalidArgument);
}

TEST(BridgeDriverTest, TheBridgeHasTheGatewaysAndItsSubnetsAreMasqueraded) {
  const auto desired = BridgeDriver().network(bridge_network());
  EXPECT_EQ(desired.bridge.name, "br-abcdefghijkl");
  EXPECT_EQ(desired.bridge.mtu, 1500U);
  EXPECT_THAT(desired.addresses, ElementsAre(prefix("172.18.0.1/16"), prefix("fd00::1/64")));
  EXPECT_THAT(desired.rules.masquerade, ElementsAre(prefix("172.18.0.0/16"), prefix("fd00::/64")));
  EXPECT_FALSE(desired.bridge.inet6->disabled);
  EXPECT_FALSE(desired.bridge.inet6->accept_ra);
}

TEST(BridgeDriverTest, OptionsChangeWhatIsDesired) {
  const BridgeDriver driver;
  EXPECT_EQ(driver.network(bridge_network({{kName, "front0"}})).bridge.name, "front0");
  EXPECT_THAT(driver.network(bridge_network({{"com.docker.network.bridge.inhibit_ipv4", "true"}}))
                  .addresses,
              ElementsAre(prefix("fd00::1/64")));
  EXPECT_THAT(
      driver.network(bridge_network({{"com.docker.network.bridge.enable_ip_masquerade", "false"}}))
          .rules.masquerade,
      ElementsAre());
  const auto endpoint = driver.endpoint(
      bridge_network({{"com.docker.network.bridge.enable_icc", "false"}, {kMtu, "1400"}}),
      placement());
  EXPECT_TRUE(endpoint.port.isolated);
  EXPECT_EQ(endpoint.mtu, 1400U);
}

TEST(BridgeDriverTest, ChecksForSpoofingUnlessTheOptionIsFalse) {
  const BridgeDriver driver;
  EXPECT_TRUE(driver.network(bridge_network()).spoof_check);
  EXPECT_TRUE(driver.endpoint(bridge_network(), placement()).port.forward_lldp);
  EXPECT_FALSE(driver.network(bridge_network({{"shoal.spoof_check", "false"}})).spoof_check);
  EXPECT_FALSE(parse_bridge_options({{"shoal.spoof_check", "maybe"}}).ok());
  EXPECT_THAT(parse_bridge_options({{"shoal.multicast_rate", "5"}}).error().message,
              HasSubstr("only to overlay networks"));
}

TEST(BridgeDriverTest, GatewayModesAreOfEachFamily) {
  const BridgeDriver driver;
  const auto routed = bridge_network({{"com.docker.network.bridge.gateway_mode_ipv4", "routed"}});
  EXPECT_TRUE(driver.is_routed(routed, Family::kV4));
  EXPECT_FALSE(driver.is_routed(routed, Family::kV6));
  EXPECT_TRUE(driver.is_open(routed));
  EXPECT_FALSE(driver.is_open(bridge_network()));
  EXPECT_THAT(driver.network(routed).rules.masquerade, ElementsAre(prefix("fd00::/64")));
  manager::Network isolated =
      bridge_network({{"com.docker.network.bridge.gateway_mode_ipv6", "isolated"}});
  EXPECT_THAT(driver.validate(isolated.spec).error().message, HasSubstr("--internal"));
  isolated.spec.internal = true;
  EXPECT_TRUE(driver.validate(isolated.spec).ok());
  EXPECT_THAT(driver.network(isolated).addresses, ElementsAre(prefix("172.18.0.1/16")));
  EXPECT_TRUE(driver.network(isolated).bridge.inet6->disabled);
}

TEST(BridgeDriverTest, TheWayOutIsOfTheChosenEndpointAndNeverOfAnInternalNetwork) {
  const BridgeDriver driver;
  EXPECT_THAT(driver.endpoint(bridge_network(), placement()).gateways,
              ElementsAre(ip("172.18.0.1"), ip("fd00::1")));
  manager::Network elsewhere = bridge_network();
  elsewhere.subnets[0].aux_addresses[std::string(kGatewayAddressV4)] = ip("172.18.0.9");
  EXPECT_THAT(driver.endpoint(elsewhere, placement()).gateways,
              ElementsAre(ip("172.18.0.9"), ip("fd00::1")));
  Placement other = placement();
  other.gateway = false;
  EXPECT_THAT(driver.endpoint(bridge_network(), other).gateways, ElementsAre());
  manager::Network internal = bridge_network();
  internal.spec.internal = true;
  EXPECT_THAT(driver.endpoint(internal, placement()).gateways, ElementsAre());
  EXPECT_TRUE(driver.network(internal).rules.internal);
  EXPECT_THAT(driver.network(internal).rules.masquerade, ElementsAre());
  EXPECT_FALSE(driver.leads_out(internal));
}

TEST(BridgeDriverTest, PortsArePublishedWhereTheNetworkSaysSo) {
  const BridgeDriver driver;
  const std::string key = "com.docker.network.bridge.host_binding_ipv4";
  EXPECT_EQ(driver.publishes_at(bridge_network()), Ip());
  EXPECT_EQ(driver.publishes_at(bridge_network({{key, "127.0.0.1"}})), ip("127.0.0.1"));
  EXPECT_EQ(driver.publishes_at(bridge_network({{key, "::"}})), ip("::"));
  for (const char* bad : {"", "localhost", "224.0.0.1", "10.0.0.0/8"}) {
    EXPECT_FALSE(parse_bridge_options({{key, bad}}).ok()) << bad;
  }
}

}  // namespace
}  // namespace shoal::worker
