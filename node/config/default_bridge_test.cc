#include "node/config/default_bridge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/config/syntax.h"
#include "worker/host/drivers/bridge.h"
#include "worker/host/local/predefined.h"

namespace shoal::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

Result<Config> json(std::string_view text) {
  const auto root = parse_json(text);
  if (!root) return root.error();
  return interpret(*root, Dialect::kDocker);
}
manager::NetworkSpec bridge(std::string_view text) {
  const auto config = json(text);
  EXPECT_TRUE(config) << config.error().message;
  return config ? **default_bridge_of(*config) : manager::NetworkSpec();
}
std::string refusal(std::string_view text) {
  const auto config = json(text);
  return config ? "accepted" : config.error().message;
}

TEST(DefaultBridge, SaysWhatItsKeysSay) {
  EXPECT_EQ(bridge("{}"), worker::predefined_spec(worker::kDefaultBridge));
  const auto spec = bridge(R"({"bip": "192.168.1.5/24", "fixed-cidr": "192.168.1.128/25",
    "default-gateway": "192.168.1.1", "ipv6": true, "fixed-cidr-v6": "fd00:1::/64", "mtu": 1400,
    "icc": false, "ip-masq": false, "ip": "127.0.0.1"})");
  ASSERT_THAT(spec.subnets, SizeIs(2));
  EXPECT_EQ(spec.subnets[0].subnet->str(), "192.168.1.0/24");
  EXPECT_EQ(spec.subnets[0].gateway->str(), "192.168.1.5");
  EXPECT_EQ(spec.subnets[0].ip_range->str(), "192.168.1.128/25");
  EXPECT_EQ(spec.subnets[0].aux_addresses.at(std::string(worker::kGatewayAddressV4)).str(),
            "192.168.1.1");
  EXPECT_EQ(spec.subnets[1].subnet->str(), "fd00:1::/64");
  EXPECT_EQ(spec.options.at("com.docker.network.driver.mtu"), "1400");
  EXPECT_EQ(spec.options.at("com.docker.network.bridge.enable_icc"), "false");
  EXPECT_EQ(spec.options.at("com.docker.network.bridge.enable_ip_masquerade"), "false");
  EXPECT_EQ(spec.options.at("com.docker.network.bridge.host_binding_ipv4"), "127.0.0.1");
  // Without bip the range is the subnet, as with Docker.
  EXPECT_EQ(bridge(R"({"fixed-cidr": "10.9.0.0/24"})").subnets.at(0).subnet->str(), "10.9.0.0/24");
  EXPECT_THAT(bridge(R"({"ipv6": true})").subnets, IsEmpty());
}

TEST(DefaultBridge, KeysThatDoNotGoTogetherAreRefused) {
  const std::vector<std::pair<const char*, const char*>> bad = {
      {R"({"bip": "192.168.1.0/24"})", "own address"},
      {R"({"bip": "fd00::1/64"})", "192.168.1.5/24"},
      {R"({"bip": "192.168.1.5"})", "address in CIDR notation"},
      {R"({"bip": "192.168.1.5/24", "fixed-cidr": "192.168.2.0/25"})", "192.168.2.0/25"},
      {R"({"bip": "192.168.1.5/24", "default-gateway": "192.168.2.1"})", "192.168.2.1"},
      {R"({"bip": "192.168.1.5/24", "default-gateway": "fd00::1"})", "not an IPv4 address"},
      {R"({"ipv6": true, "mtu": 1200})", "1280"},
      {R"({"mtu": 70000})", "65535"},
      {R"({"mtu": 20})", "68"},
      {R"({"ip": "front"})", "not a unicast IP address"},
      {R"({"bridge": "none", "bip": "192.168.1.5/24"})", "remove the other options"}};
  for (const auto& [text, part] : bad) EXPECT_THAT(refusal(text), HasSubstr(part)) << text;
}

// A daemon.json gets a warning for these instead, because dockerd starts with them.
TEST(DefaultBridge, TomlKeysWithoutEffectAreRefused) {
  const std::vector<std::pair<const char*, const char*>> bad = {
      {"default-gateway = '192.168.2.1'", "needs bip"},
      {"fixed-cidr-v6 = 'fd00:1::/64'", "ipv6 = true"},
      {"bridge = 'br0'", "cannot use an existing one"}};
  for (const auto& [text, part] : bad) {
    const auto config = interpret(*parse_toml(text), Dialect::kShoal);
    ASSERT_FALSE(config) << text;
    EXPECT_THAT(config.error().message, HasSubstr(part));
  }
}

TEST(DefaultBridge, NoneTurnsItOffAtTheNextStart) {
  const auto none = json(R"({"bridge": "none"})");
  ASSERT_TRUE(none) << none.error().message;
  EXPECT_EQ(*default_bridge_of(*none), std::nullopt);
  EXPECT_THAT(fixed_differences(Config(), *none), ElementsAre("bridge"));
}

TEST(DefaultBridge, EitherKeyGivesTheHostItsDefaultBindingAddress) {
  const auto binding = [](const std::string& keys) {
    return default_binding_of(json("{" + keys + "}").value()).str();
  };
  const std::string option = R"("default-network-opts": {"bridge":
    {"com.docker.network.bridge.host_binding_ipv4": "127.0.0.2"}})";
  EXPECT_EQ(binding(""), "0.0.0.0");
  EXPECT_EQ(binding(R"("ip": "::")"), "0.0.0.0");
  EXPECT_EQ(binding(R"("ip": "127.0.0.1")"), "127.0.0.1");
  EXPECT_EQ(binding(R"("ip": "127.0.0.1", "bridge": "none")"), "127.0.0.1");
  EXPECT_EQ(binding(option), "127.0.0.2");
  EXPECT_EQ(binding(R"("ip": "127.0.0.1", )" + option), "127.0.0.2");
}

}  // namespace
}  // namespace shoal::node
