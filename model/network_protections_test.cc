#include "model/network_protections.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

using testing::HasSubstr;

std::string option_error(const std::string& driver, const std::string& key,
                         const std::string& value = "true") {
  const Status status = check_protections({.driver = driver, .options = {{key, value}}});
  return status ? "" : status.error().message;
}

TEST(NetworkProtections, NearMissesAreRefused) {
  for (const char* key : {"encrypt", "encryped", "encrypetd", "Encrypted", "encrypted ", "secure",
                          "encrypted=true", "--opt encrypted", "shoal.encrypted", "enrcypt",
                          "com.docker.network.driver.overlay.encrypted"}) {
    EXPECT_THAT(option_error("overlay", key), HasSubstr("write \"encrypted\"")) << key;
  }
  for (const char* key : {"icc", "enable_icc", "com.docker.network.bridge.enable-icc",
                          "com.docker.network.bridge.enable_ic", "com.dokcer.network.enable_icc"}) {
    EXPECT_THAT(option_error("bridge", key, "false"), HasSubstr("bridge.enable_icc\"")) << key;
  }
  EXPECT_THAT(option_error("bridge", "host_binding_ip"), HasSubstr("host_binding_ipv4"));
  EXPECT_THAT(option_error("bridge", "gateway_mode"), HasSubstr("gateway_mode_ipv4"));
  EXPECT_THAT(option_error("bridge", "internal"), HasSubstr("--internal"));
  EXPECT_THAT(option_error("macvlan", "macvlan-mode"), HasSubstr("macvlan_mode"));
  EXPECT_THAT(option_error("macvlan", "encrypted"), HasSubstr("use the driver overlay"));
  EXPECT_FALSE(check_protections({.driver = "overlay", .labels = {{"shoal.allow.in", "api"}}}));
}

TEST(NetworkProtections, ANearMissCountsOnlyIfItAsksForAMissingProtection) {
  const std::string bridge = "com.docker.network.bridge.";
  const struct {
    std::string driver, key, harmless, refused;
    Labels remedy;  // With these options, the refused value asks for nothing missing.
  } cases[] = {
      {"overlay", "encrypt", "false", "true", {{"encrypted", ""}}},
      {"overlay", "Encryption", "None", "esp", {{"encrypted", ""}}},
      {"overlay", "disable_encryption", "true", "false", {{"encrypted", ""}}},
      {"overlay", "multicast", "yes", "no", {{"shoal.multicast", "false"}}},
      {"overlay", "multicast_rate", "1000", "10", {{"shoal.multicast_rate", "10"}}},
      {"bridge", "enable_icc", "true", "false", {{bridge + "enable_icc", "0"}}},
      {"bridge", "disable_icc", "false", "", {{bridge + "enable_icc", "false"}}},
      {"bridge",
       bridge + "enable_ip6_masquerade",
       "true",
       "false",
       {{bridge + "enable_ip_masquerade", "false"}}},
      {"bridge",
       bridge + "host_binding_ipv6",
       "::",
       "::1",
       {{bridge + "host_binding_ipv4", "127.0.0.1"}}},
      {"bridge", "inhibit_ipv4", "false", "true", {{bridge + "inhibit_ipv4", "true"}}},
      {"bridge", "gateway_mode", "nat", "routed", {{bridge + "gateway_mode_ipv4", "routed"}}},
      {"macvlan", "macvlan-mode", "bridge", "private", {{"macvlan_mode", "private"}}},
  };
  for (const auto& each : cases) {
    NetworkSpec spec{.driver = each.driver, .options = {{each.key, each.harmless}}};
    EXPECT_TRUE(find_missed_protections(spec).empty()) << each.key;
    spec.options[each.key] = each.refused;
    EXPECT_FALSE(check_protections(spec)) << each.key;
    spec.options.insert(each.remedy.begin(), each.remedy.end());
    EXPECT_TRUE(find_missed_protections(spec).empty()) << each.key;
  }
  EXPECT_NE(option_error("bridge", bridge + "enable_icc=false", ""), "");
  EXPECT_EQ(option_error("overlay", "shoal.spoof-check"), "");
  EXPECT_FALSE(check_protections(
      {.driver = "overlay",
       .options = {{"shoal.spoof-check", "true"}, {"shoal.spoof_check", "false"}}}));
  EXPECT_FALSE(check_protections(
      {.driver = "bridge",
       .options = {{"host_binding", "127.0.0.1"}, {bridge + "host_binding_ipv4", "192.0.2.1"}}}));
}

TEST(NetworkProtections, AProtectionOfAnotherDriverIsRefused) {
  const std::pair<std::string, std::string> cases[] = {{"enable_icc", "false"},
                                                       {"enable_ip_masquerade", "0"},
                                                       {"host_binding_ipv4", "127.0.0.1"},
                                                       {"gateway_mode_ipv4", "routed"},
                                                       {"gateway_mode_ipv6", "isolated"}};
  for (const auto& [name, value] : cases) {
    const std::string key = "com.docker.network.bridge." + name;
    EXPECT_THAT(option_error("overlay", key, value), HasSubstr("use the driver bridge")) << key;
    EXPECT_EQ(option_error("bridge", key, value), "") << key;
  }
  EXPECT_THAT(option_error("overlay", "macvlan_mode", "private"), HasSubstr("driver macvlan"));
  EXPECT_EQ(option_error("overlay", "com.docker.network.bridge.host_binding_ipv4", "0.0.0.0"), "");
}

TEST(NetworkProtections, MisplacedOptionsThatAskForNothingAreAccepted) {
  const Labels options = {{"encrypted", "false"}, {"internal", "false"}, {"disable_ipv6", "0"}};
  EXPECT_TRUE(find_missed_endpoint_protections(options).empty());
  NetworkSpec spec{.driver = "overlay", .ipam_options = options};
  EXPECT_TRUE(check_protections(spec));
  spec.options["encrypted"] = "";
  spec.ipam_options["encrypted"] = "true";
  EXPECT_TRUE(check_protections(spec));
}

TEST(NetworkProtections, ValidAndUnrelatedOptionsAreAccepted) {
  for (const char* driver : {"overlay", "bridge", "macvlan", "ipvlan"}) {
    for (const char* key :
         {"", "com.example.encrypted", "external", "parent", "ipvlan_mode", "ipvlan_flag",
          "macvlan_mode", "shoal.multicast", "shoal.multicast_rate", "shoal.host_shim",
          "com.docker.network.enable_ipv6", "com.docker.network.host_ipv4",
          "com.docker.network.bridge.enable_icc", "com.docker.network.bridge.gateway_mode_ipv6"}) {
      EXPECT_EQ(option_error(driver, key), "") << driver << " " << key;
    }
  }
  EXPECT_EQ(option_error("bridge", "encrypted"), "");
  EXPECT_EQ(option_error("weave", "encrypt"), "");
  EXPECT_TRUE(
      check_protections({.driver = "overlay", .options = {{"encrypted", ""}, {"secure", ""}}}));
}

TEST(NetworkProtections, ProtectiveOptionsAmongTheIpamOptionsAreRefused) {
  NetworkSpec spec{.driver = "overlay", .ipam_options = {{"encrypted", ""}}};
  const Status status = check_protections(spec);
  ASSERT_FALSE(status);
  EXPECT_THAT(status.error().message, HasSubstr("IPAM option \"encrypted\" has no effect"));
  spec.ipam_driver = "plugin";
  EXPECT_TRUE(check_protections(spec));
  EXPECT_TRUE(check_protections(
      {.driver = "bridge", .ipam_options = {{"com.docker.network.ipam.serial", "true"}}}));
}

TEST(NetworkProtections, NearMissesAmongEndpointOptionsAreFound) {
  const auto remedy = [](const std::string& key) {
    const auto missed = find_missed_endpoint_protections({{key, "1"}});
    return missed.empty() ? "" : missed.front().remedy;
  };
  for (const char* key : {"com.docker.network.endpoint.sysctl", "com.docker.network.sysctls",
                          "com.docker.network.endpiont.sysctls", "sysctls", "endpoint.sysctls",
                          "net.ipv6.conf.IFNAME.disable_ipv6", "disable_ipv6"}) {
    EXPECT_THAT(remedy(key), HasSubstr("write \"com.docker.network.endpoint.sysctls=")) << key;
  }
  EXPECT_THAT(remedy("encrypted"), HasSubstr("create the network with the option \"encrypted\""));
  EXPECT_THAT(remedy("internal"), HasSubstr("--internal"));
  for (const char* key :
       {"com.docker.network.endpoint.sysctls", "com.docker.network.endpoint.ifname", "", "ipv6",
        "multicast", "com.docker.network.endpoint.macaddress", "com.example.sysctls",
        "com.example.encrypted"}) {
    EXPECT_EQ(remedy(key), "") << key;
  }
}

TEST(NetworkProtections, StoredNetworksRaiseABoundedNumberOfWarnings) {
  const Network typo{.spec = {.name = "typo", .driver = "overlay", .options = {{"encrypt", ""}}}};
  const Network open{.spec = {.driver = "overlay",
                              .options = {{"com.docker.network.bridge.enable_icc", "false"}}}};
  const Network plain{.spec = {.driver = "overlay"}};
  const auto warnings = protection_warnings(std::vector{&plain, &typo, &open, &typo, &typo});
  ASSERT_EQ(warnings.size(), 3U);
  EXPECT_EQ(warnings[0].code, "setting-ignored");
  EXPECT_THAT(warnings[0].cause, HasSubstr("not encrypted"));
  EXPECT_THAT(warnings[0].remedy, HasSubstr("run `shoal network update --opt encrypted typo`"));
  EXPECT_THAT(warnings[1].remedy, HasSubstr("create it again"));
  EXPECT_THAT(warnings[1].cause, HasSubstr("with the driver overlay"));
  EXPECT_THAT(warnings[2].cause, HasSubstr("4 networks"));
}

}  // namespace
}  // namespace shoal::manager
