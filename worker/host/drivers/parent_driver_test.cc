#include "worker/host/drivers/parent_driver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using vxlan::LinkKind;
using Options = std::map<std::string, std::string>;

const ParentDriver kMacvlan(LinkKind::kMacvlan);
const ParentDriver kIpvlan(LinkKind::kIpvlan);

Prefix prefix(const std::string& text) { return *Prefix::parse(text); }
Ip ip(const std::string& text) { return *Ip::parse(text); }

manager::Network network(const ParentDriver& driver, Options options) {
  manager::Network out;
  out.id = NetworkId("abcdefghijklmnopqrstuvwxy");
  out.spec.name = "lan";
  out.spec.driver = driver.name();
  out.spec.options = std::move(options);
  out.subnets = {{prefix("192.168.1.0/24"), ip("192.168.1.1"), prefix("192.168.1.192/27"), {}, {}},
                 {prefix("fd00::/64"), ip("fd00::1"), prefix("fd00::c0/123"), {}, {}}};
  return out;
}

Placement placement() {
  return {EndpointId("eeeeeeeeeeeeeeeeeeeeeeeee"),
          Mac({2, 0, 0, 0, 0, 1}),
          {prefix("192.168.1.200/24"), prefix("fd00::c8/64")},
          "",
          true};
}

Error refusal(LinkKind kind, const std::string& key, const std::string& value) {
  const auto parsed = parse_parent_options(kind, {{key, value}});
  EXPECT_FALSE(parsed.ok()) << key << "=" << value;
  if (parsed.ok()) return {};
  EXPECT_EQ(parsed.error().code, ErrorClass::kInvalidArgument);
  EXPECT_THAT(parsed.error().message, HasSubstr(key));
  return parsed.error();
}

TEST(ParentOptionsTest, DefaultsAreDockers) {
  const ParentOptions options = *parse_parent_options(LinkKind::kMacvlan, {});
  EXPECT_EQ(options.macvlan, MacvlanMode::kBridge);
  EXPECT_EQ(options.ipvlan, IpvlanMode::kL2);
  EXPECT_EQ(options.flag, IpvlanFlag::kBridge);
  EXPECT_FALSE(options.host_shim);
  EXPECT_EQ(options.mtu, 0U);
}

TEST(ParentOptionsTest, AParentMayBeAVlan) {
  const auto parent = [](const std::string& name) {
    return *parse_parent_options(LinkKind::kMacvlan, {{"parent", name}});
  };
  EXPECT_EQ(parent("eth0.100").base, "eth0");
  EXPECT_EQ(parent("eth0.100").vlan, 100);
  EXPECT_EQ(parent("eth0.10.4094").base, "eth0.10");
  for (const char* plain : {"eth0", "my.lan", "eth0.", ".5"}) {
    EXPECT_EQ(parent(plain).parent, plain);
    EXPECT_EQ(parent(plain).vlan, 0) << plain;
  }
  for (const char* bad : {"eth0.0", "eth0.4095", "eth0.99999999", "eth0.010"}) {
    EXPECT_THAT(refusal(LinkKind::kMacvlan, "parent", bad).message, HasSubstr("4094"));
  }
  for (const char* bad : {"", "a b", "a/b", "sixteen-letters-"}) {
    refusal(LinkKind::kMacvlan, "parent", bad);
  }
}

TEST(ParentOptionsTest, WhatIsUnknownNamesTheNearest) {
  EXPECT_THAT(refusal(LinkKind::kMacvlan, "macvlan_mode", "privat").message,
              HasSubstr("\"private\""));
  EXPECT_THAT(refusal(LinkKind::kIpvlan, "ipvlan_mode", "l4").message, HasSubstr("l2, l3, l3s"));
  EXPECT_THAT(refusal(LinkKind::kIpvlan, "ipvlan_flag", "").message, HasSubstr("vepa"));
}

TEST(ParentDriverTest, EndpointsAreLinksUponTheParent) {
  const manager::Network lan =
      network(kMacvlan, {{"parent", "eth0.100"}, {"macvlan_mode", "private"}});
  const vxlan::DesiredHostNetwork host = kMacvlan.network(lan);
  EXPECT_TRUE(host.bridge.name.empty());
  ASSERT_TRUE(host.parent);
  EXPECT_EQ(host.parent->vlan, 100);
  EXPECT_FALSE(host.parent->shim);
  const vxlan::DesiredEndpoint endpoint = kMacvlan.endpoint(lan, placement());
  EXPECT_EQ(endpoint.kind, LinkKind::kMacvlan);
  EXPECT_EQ(endpoint.parent->name, "eth0.100");
  EXPECT_EQ(endpoint.parent->mode, 1U);
  EXPECT_EQ(endpoint.mac, placement().mac);
  EXPECT_THAT(endpoint.gateways, ElementsAre(ip("192.168.1.1"), ip("fd00::1")));
  Placement other = placement();
  other.gateway = false;
  EXPECT_THAT(kMacvlan.endpoint(lan, other).gateways, ElementsAre());
}

TEST(ParentDriverTest, IpvlanRoutesByTheLinkAloneAndHasItsParentsMac) {
  const auto endpoint = [](const char* mode) {
    return kIpvlan.endpoint(network(kIpvlan, {{"parent", "eth0"}, {"ipvlan_mode", mode}}),
                            placement());
  };
  EXPECT_THAT(endpoint("l2").gateways, ElementsAre(ip("192.168.1.1"), ip("fd00::1")));
  for (const char* mode : {"l3", "l3s"}) {
    EXPECT_THAT(endpoint(mode).gateways, ElementsAre(ip("0.0.0.0"), ip("::")));
  }
  EXPECT_EQ(endpoint("l3s").parent->mode, 2U);
  EXPECT_TRUE(endpoint("l2").mac.is_zero());
  EXPECT_FALSE(kIpvlan.has_macs(network(kIpvlan, {{"parent", "eth0"}})));
}

TEST(ParentDriverTest, WithoutAParentItIsInternal) {
  for (const ParentDriver* driver : {&kMacvlan, &kIpvlan}) {
    manager::Network alone = network(*driver, {});
    ASSERT_TRUE(driver->complete(alone).ok());
    EXPECT_TRUE(alone.spec.internal);
    EXPECT_FALSE(driver->leads_out(alone));
    const vxlan::DesiredHostNetwork host = driver->network(alone);
    EXPECT_FALSE(host.parent);
    EXPECT_TRUE(host.rules.deaf);
    EXPECT_THAT(host.addresses, ElementsAre());
    const vxlan::DesiredEndpoint endpoint = driver->endpoint(alone, placement());
    EXPECT_EQ(endpoint.port.bridge, host.bridge.name);
    EXPECT_FALSE(endpoint.port.isolated);
    EXPECT_THAT(endpoint.gateways, ElementsAre());
    EXPECT_TRUE(driver->has_macs(alone));
    alone.spec.options = driver == &kMacvlan ? Options{{"macvlan_mode", "private"}}
                                             : Options{{"ipvlan_flag", "private"}};
    EXPECT_TRUE(driver->endpoint(alone, placement()).port.isolated);
  }
}

TEST(ParentDriverTest, TheShimHasAnAddressOfTheRangeAndLeadsThereAlone) {
  manager::Network lan = network(kMacvlan, {{"parent", "eth0"}, {"shoal.host_shim", "true"}});
  lan.subnets[1].aux_addresses = {{"host", ip("fd00::5")}};
  lan.subnets[0].aux_addresses = {{"printer", ip("192.168.1.192")}};
  ASSERT_TRUE(kMacvlan.complete(lan).ok());
  EXPECT_EQ(lan.subnets[0].aux_addresses.at("host"), ip("192.168.1.193"));
  const vxlan::DesiredHostNetwork host = kMacvlan.network(lan);
  ASSERT_TRUE(host.parent->shim);
  EXPECT_EQ(host.parent->shim->name, "hs-abcdefghijkl");
  EXPECT_THAT(host.parent->addresses,
              ElementsAre(prefix("192.168.1.193/32"), prefix("fd00::5/128")));
  EXPECT_THAT(host.parent->ranges, ElementsAre(prefix("192.168.1.192/27"), prefix("fd00::c0/123")));
  // A range that is all taken.
  lan.subnets[0].ip_range = prefix("192.168.1.192/32");
  lan.subnets[0].aux_addresses = {{"printer", ip("192.168.1.192")}};
  EXPECT_EQ(kMacvlan.complete(lan).error().code, ErrorClass::kResourceExhausted);
}

TEST(ParentDriverTest, SpecsThatCannotBe) {
  manager::NetworkSpec spec;
  spec.driver = "macvlan";
  spec.subnets.resize(1);
  spec.subnets[0].subnet = prefix("192.168.1.0/24");
  spec.options = {{"parent", "eth0"}};
  EXPECT_TRUE(kMacvlan.validate(spec).ok());
  const auto refused = [&](Options options) {
    options.emplace("parent", "eth0");
    spec.options = std::move(options);
    const Status valid = kMacvlan.validate(spec);
    EXPECT_FALSE(valid.ok());
    return valid.ok() ? std::string() : valid.error().message;
  };
  EXPECT_THAT(refused({{"shoal.host_shim", "1"}}), HasSubstr("--ip-range"));
  spec.subnets[0].ip_range = prefix("192.168.1.192/27");
  EXPECT_THAT(refused({{"shoal.host_shim", "1"}, {"macvlan_mode", "private"}}),
              HasSubstr("mode \"bridge\""));
  spec.options = {{"shoal.host_shim", "1"}};
  EXPECT_THAT(kMacvlan.validate(spec).error().message, HasSubstr("-o parent=NAME"));
  spec.ipv6 = true;
  EXPECT_THAT(refused({{"com.docker.network.driver.mtu", "1279"}}), HasSubstr("1280"));
  spec.ingress = true;
  EXPECT_THAT(refused({}), HasSubstr("ingress"));
}

TEST(ParentDriverTest, WhatOneParentCannotBeForTwo) {
  const auto beside = [](const manager::Network& made, const manager::Network& there) {
    const ParentDriver& driver = made.spec.driver == "ipvlan" ? kIpvlan : kMacvlan;
    const Status status = driver.beside(made, there);
    if (!status.ok()) {
      EXPECT_EQ(status.error().code, ErrorClass::kConflict);
    }
    return status.ok() ? std::string() : status.error().message;
  };
  const Options eth0 = {{"parent", "eth0"}};
  const Options whole = {{"parent", "eth0"}, {"macvlan_mode", "passthru"}};
  const Options vlan = {{"parent", "eth0.5"}, {"macvlan_mode", "passthru"}};
  EXPECT_EQ(beside(network(kMacvlan, eth0), network(kMacvlan, eth0)), "");
  EXPECT_EQ(beside(network(kMacvlan, vlan), network(kMacvlan, eth0)), "");
  EXPECT_EQ(beside(network(kIpvlan, {}), network(kIpvlan, {})), "");
  EXPECT_THAT(beside(network(kMacvlan, whole), network(kMacvlan, eth0)), HasSubstr("passthru"));
  EXPECT_THAT(beside(network(kMacvlan, eth0), network(kMacvlan, whole)), HasSubstr("\"lan\""));
  EXPECT_THAT(beside(network(kIpvlan, eth0), network(kIpvlan, eth0)), HasSubstr("ipvlan"));
  EXPECT_THAT(beside(network(kIpvlan, eth0), network(kMacvlan, eth0)), HasSubstr("ipvlan"));
  EXPECT_THAT(beside(network(kMacvlan, eth0), network(kIpvlan, eth0)), HasSubstr("ipvlan"));
}

TEST(ParentDriverTest, NoPortIsPublished) {
  EXPECT_THAT(kMacvlan.may_publish(network(kMacvlan, {{"parent", "eth0"}})).error().message,
              HasSubstr("remove -p"));
  EXPECT_EQ(kIpvlan.may_publish(network(kIpvlan, {})).error().code, ErrorClass::kInvalidArgument);
}

TEST(ParentDriverTest, AShimsRangeIsNotTheWholeSubnet) {
  manager::Network lan = network(kMacvlan, {{"parent", "eth0"}, {"shoal.host_shim", "1"}});
  lan.subnets[0].ip_range = lan.subnets[0].prefix;
  const Status completed = kMacvlan.complete(lan);
  ASSERT_FALSE(completed.ok());
  EXPECT_THAT(completed.error().message, HasSubstr("smaller than subnet 192.168.1.0/24"));
}

}  // namespace
}  // namespace shoal::worker
