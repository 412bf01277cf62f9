#include "manager/control/network_spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/types/error_reason.h"

namespace shoal::manager::control {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Prefix prefix(std::string_view text) { return *Prefix::parse(text); }

TEST(NetworkSpecTest, Drivers) {
  NetworkSpec spec;
  spec.driver = "";
  EXPECT_EQ(normalise(spec)->driver, "overlay");
  spec.driver = "macvlan";
  EXPECT_THAT(normalise(spec).error().message, HasSubstr("add --scope swarm"));
  spec.driver = "weave";
  EXPECT_EQ(normalise(spec).error(), invalid_argument("unknown driver \"weave\": use \"overlay\"")
                                         .because(ErrorReason::kUnknownDriver));
}

TEST(NetworkSpecTest, TemplatesAreOfOneHost) {
  NetworkSpec spec;
  spec.config_only = true;
  EXPECT_THAT(normalise(spec).error().message, HasSubstr("remove --config-only"));
  spec.config_only = false;
  spec.config_from = "lan";
  EXPECT_EQ(normalise(spec).error().code, ErrorClass::kInvalidArgument);
  EXPECT_THAT(normalise(spec).error().message, HasSubstr("remove --config-from"));
}

TEST(NetworkSpecTest, OptionsAreNeverDroppedSilently) {
  NetworkSpec spec;
  spec.options["com.docker.network.driver.mtu"] = "1400";
  EXPECT_EQ(normalise(spec)->options, spec.options);
  spec.options["encrypted"] = "";
  EXPECT_EQ(normalise(spec)->options, spec.options);
  spec.options["encrypted"] = "false";
  EXPECT_EQ(normalise(spec)->options.size(), 1U);
  spec.options["dsr"] = "";
  EXPECT_THAT(overlay_warnings(*normalise(spec)), ElementsAre());
  spec.options["com.docker.network.advertise_addr_ms"] = "100";
  EXPECT_EQ(normalise(spec).error().code, ErrorClass::kUnimplemented);
}

TEST(NetworkSpecTest, OptionsWithoutEffectInDockerAreKeptWithAWarning) {
  NetworkSpec spec;
  spec.options = {{"com.docker.network.enable_ipv6", "true"}, {"encrypt", ""}};
  spec.ipam_options["team"] = "billing";
  const Result<NetworkSpec> made = normalise(spec);
  ASSERT_TRUE(made.ok()) << made.error().message;
  EXPECT_EQ(*made, spec);
  EXPECT_THAT(overlay_warnings(*made),
              ElementsAre(HasSubstr("\"team\" is ignored"),
                          ::testing::EndsWith("enable_ipv6\" is ignored, because driver overlay "
                                              "does not have it"),
                          HasSubstr("the nearest option is \"encrypted\"")));
}

TEST(NetworkSpecTest, OnlyLocalDriversGetSwarmScope) {
  NetworkSpec spec{.driver = "macvlan", .config_from = "lan", .swarm_scope = true};
  EXPECT_EQ(*normalise(spec, true), spec) << "encryption by default is for overlays";
  spec.no_ipv4 = true;
  EXPECT_THAT(normalise(spec).error().message, HasSubstr("IPv4 cannot be disabled"));
  for (const char* driver : {"overlay", "host", "weave"}) {
    EXPECT_FALSE(normalise({.driver = driver, .swarm_scope = true}).ok()) << driver;
  }
}

// "encrypted", "clear", or the refusal.
std::string encryption(const std::map<std::string, std::string>& options, bool by_default = false) {
  NetworkSpec spec;
  spec.options = options;
  const auto made = normalise(spec, by_default);
  if (!made) return made.error().message;
  return is_encrypted(*made) ? "encrypted" : "clear";
}

TEST(NetworkSpecTest, EncryptedMeansWhatItSays) {
  EXPECT_EQ(encryption({}), "clear");
  for (const char* yes : {"", "true", "1", "True"}) {
    EXPECT_EQ(encryption({{"encrypted", yes}}), "encrypted") << yes;
  }
  for (const char* no : {"false", "0", "FALSE"}) {
    EXPECT_EQ(encryption({{"encrypted", no}}), "clear") << no;
    EXPECT_EQ(encryption({{"encrypted", no}}, true), "clear") << no;
  }
  EXPECT_EQ(encryption({{"encrypted", "maybe"}}),
            "invalid option encrypted=\"maybe\": expected true or false");
  EXPECT_EQ(encryption({}, true), "encrypted");
}

TEST(NetworkSpecTest, ABackEndOfEncryptionCanBeChosen) {
  EXPECT_EQ(encryption({{"encryption", "tunnel"}}), "encrypted") << "who names one wants it";
  EXPECT_EQ(encryption({{"encryption", "auto"}, {"encrypted", ""}}), "encrypted");
  EXPECT_EQ(encryption({{"encryption", "esp"}}), "encrypted");
  EXPECT_THAT(encryption({{"encryption", "rot13"}}), HasSubstr("expected auto, tunnel or esp"));
  EXPECT_THAT(encryption({{"encryption", "tunnel"}, {"encrypted", "false"}}),
              HasSubstr("contradict each other"));
}

TEST(NetworkSpecTest, BadValuesAreRefused) {
  const auto refusal = [](const std::string& key, const std::string& value) {
    NetworkSpec spec;
    spec.options[key] = value;
    const auto made = normalise(spec);
    return made ? "accepted" : made.error().message;
  };
  for (const char* mtu : {"0", "68", "9000", "65535"}) {
    EXPECT_EQ(refusal("com.docker.network.driver.mtu", mtu), "accepted") << mtu;
  }
  for (const char* mtu : {"", "67", "65536", "1400b", "-1"}) {
    EXPECT_THAT(refusal("com.docker.network.driver.mtu", mtu), HasSubstr("68 to 65535")) << mtu;
  }
}

TEST(NetworkSpecTest, ASubnetOfIpv6MeansIpv6) {
  NetworkSpec spec;
  EXPECT_FALSE(normalise(spec)->ipv6);
  spec.subnets.emplace_back().subnet = prefix("fd00::/64");
  EXPECT_TRUE(normalise(spec)->ipv6);
}

TEST(NetworkSpecTest, RoutesAreReducedToThoseThatMatter) {
  const std::vector<Prefix> pools{prefix("10.0.0.0/8"), prefix("fd00::/48")};
  std::vector<HostRoute> routes;
  for (const char* route : {"10.1.2.0/24", "0.0.0.0/0", "10.1.0.0/16", "10.1.2.0/24",
                            "192.168.0.0/16", "10.0.0.7/32", "fd00::/64", "10.9.9.9/24"}) {
    routes.push_back({prefix(route), "h1"});
  }
  EXPECT_THAT(*routes_to_avoid(routes, pools),
              ElementsAre(prefix("10.0.0.7/32"), prefix("10.1.0.0/16"), prefix("10.9.9.0/24"),
                          prefix("fd00::/64")));
}

TEST(NetworkSpecTest, TooManyRoutesAreARefusal) {
  std::vector<HostRoute> routes;
  for (size_t i = 0; i < kMaxAvoid; ++i) {
    routes.push_back({{Ip::v4(static_cast<uint32_t>(0x0a000000 + i * 2)), 32}, "h1"});
  }
  const std::vector<Prefix> pools{prefix("10.0.0.0/8")};
  EXPECT_EQ(routes_to_avoid(routes, pools)->size(), kMaxAvoid);
  routes.push_back({prefix("10.200.0.0/24"), "h1"});
  EXPECT_THAT(routes_to_avoid(routes, pools).error().message,
              HasSubstr("4097 routes inside the address pools"));
}

}  // namespace
}  // namespace shoal::manager::control
