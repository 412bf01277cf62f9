#include "node/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/config/syntax.h"

namespace shoal::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Result<Config> toml(std::string_view text) {
  const auto root = parse_toml(text);
  if (!root) return root.error();
  return interpret(*root, Dialect::kShoal);
}
Result<Config> json(std::string_view text) {
  const auto root = parse_json(text);
  if (!root) return root.error();
  return interpret(*root, Dialect::kDocker);
}
std::string refusal(const Result<Config>& config) {
  return config ? "accepted" : config.error().message;
}

TEST(Config, OnlyShoalsOwnFileNamesTheGroupOfTheSocket) {
  EXPECT_EQ(toml("group = 'ops'")->group, "ops");
  EXPECT_EQ(toml("group = ''")->group, "");
  EXPECT_THAT(refusal(toml("group = 7")), HasSubstr("group: must be a string"));
  EXPECT_THAT(refusal(toml(R"(group = "root\u0000x")")), HasSubstr("NUL byte"));
  EXPECT_THAT(fixed_differences(Config(), *toml("group = 'ops'")), ElementsAre("group"));
  const auto docker = json(R"({"group": "docker"})");
  ASSERT_TRUE(docker) << docker.error().message;
  EXPECT_FALSE(docker->group);
  EXPECT_THAT(docker->notes, ElementsAre("unsupported option \"group\" is ignored"));
}

TEST(Config, HoldsWhatTheFileSays) {
  const auto config = toml(R"(# everything
state-dir = "/srv/shoal"
run-dir = "/run/other"
socket = "/run/other.sock"
resolv-conf = "/run/resolv.conf"
ip-forward = false
log-level = "debug"
dns = ["10.0.0.2", "2001:db8::53"]

[[default-address-pools]]
base = "172.30.0.0/15"
size = 24
[[default-address-pools]]
base = "fd00:1::/48"
size = 64

[default-network-opts.bridge]
"com.docker.network.driver.mtu" = "1400"
)");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_EQ(config->state_dir, "/srv/shoal");
  EXPECT_EQ(config->run_dir, "/run/other");
  EXPECT_EQ(config->socket, "/run/other.sock");
  EXPECT_EQ(config->resolv_conf, "/run/resolv.conf");
  EXPECT_EQ(config->ip_forward, false);
  EXPECT_EQ(config->log_level, "debug");
  ASSERT_TRUE(config->dns);
  EXPECT_THAT(*config->dns, ElementsAre(*Ip::parse("10.0.0.2"), *Ip::parse("2001:db8::53")));
  ASSERT_TRUE(config->default_address_pools);
  ASSERT_EQ(config->default_address_pools->size(), 2U);
  EXPECT_EQ(config->default_address_pools->at(0).base.str(), "172.30.0.0/15");
  EXPECT_EQ(config->default_address_pools->at(0).length, 24);
  ASSERT_TRUE(config->default_network_opts);
  EXPECT_EQ(config->default_network_opts->at("bridge").at("com.docker.network.driver.mtu"), "1400");
  EXPECT_TRUE(config->notes.empty());
}

TEST(Config, NothingIsSaidByAnEmptyFile) {
  for (const auto& config : {toml(""), toml("# nothing\n"), json("{}")}) {
    ASSERT_TRUE(config);
    EXPECT_EQ(*config, Config());
  }
}

TEST(Config, TakesTheHostsDaemonJson) {
  const auto config = json(R"({"storage-driver": "overlay2", "log-level": "warn",
    "registry-mirrors": ["https://mirror"], "dns": ["9.9.9.9"],
    "default-address-pools": [{"base": "10.10.0.0/16", "size": 24}]})");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_EQ(config->log_level, "warn");
  EXPECT_EQ(config->dns->size(), 1U);
  EXPECT_EQ(config->default_address_pools->size(), 1U);
  EXPECT_THAT(config->registry_mirrors, ElementsAre("https://mirror"));
  EXPECT_THAT(config->notes, ElementsAre(HasSubstr("storage-driver")));
  EXPECT_THAT(refusal(json(R"({"state-dir": "/x"})")), HasSubstr("unknown key"));
  EXPECT_THAT(refusal(toml("storage-driver = 'overlay2'")), HasSubstr("unknown key"));
}

TEST(Config, RegistriesAreNormalized) {
  const auto config = toml(R"(
insecure-registries = ["Hub.Example:5000", "http://plain/", "10.1.2.3/8", "[FD00::1]:80", "plain"]
registry-mirrors = ["HTTPS://Mirror.example/", "http://10.0.0.1:5000/Hub/",
                    "https://mirror.example"]
)");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_THAT(config->insecure_registries,
              ElementsAre("hub.example:5000", "plain", "10.0.0.0/8", "[fd00::1]:80"));
  EXPECT_THAT(config->registry_mirrors,
              ElementsAre("https://mirror.example", "http://10.0.0.1:5000/Hub"));
  EXPECT_THAT(fixed_differences(Config(), *config),
              ElementsAre("insecure-registries", "registry-mirrors"));
}

TEST(Config, InvalidRegistriesAreRefusedByName) {
  for (const std::string text : {"", "ftp://hub", "hub:http", "hub:70000", "a b", "-hub", "[::1"}) {
    EXPECT_THAT(refusal(toml("insecure-registries = ['" + text + "']")),
                HasSubstr("insecure-registries: \"" + text + "\""));
  }
  for (const std::string text : {"mirror", "ftp://mirror", "https://", "https://mirror/?a=b"}) {
    EXPECT_THAT(refusal(toml("registry-mirrors = ['" + text + "']")),
                HasSubstr("registry-mirrors: \"" + text + "\""));
  }
  EXPECT_THAT(refusal(toml("registry-mirrors = ['https://me:hunter2@mirror']")),
              testing::AllOf(HasSubstr("password"), testing::Not(HasSubstr("hunter2"))));
  EXPECT_THAT(refusal(json(R"({"insecure-registries": "hub"})")), HasSubstr("a list"));
}

TEST(Config, DockersOtherNetworkKeysAreIgnoredWithAWarning) {
  const auto config = json(R"({"iptables": true, "ip6tables": true, "userland-proxy": false,
    "firewall-backend": "iptables", "tlscert": "/x", "bridge": "", "bip": "", "host-gateway-ip": "",
    "swarm-default-advertise-addr": "eth0", "dns-search": ["corp.example"], "dns-opts": []})");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_EQ(config->notes.size(), 6U);
  EXPECT_FALSE(config->bridge || config->bip) << "an empty string gives nothing";
  // An administrator sets this so that the host's firewall decides about published ports.
  EXPECT_TRUE(json(R"({"iptables": false})")->health_warnings.empty());
  EXPECT_THAT(json(R"({"iptables": false})")->notes, ElementsAre(HasSubstr("input rules")));
  EXPECT_THAT(refusal(json(R"({"iptable": ""})")), HasSubstr("unknown key"));
  EXPECT_THAT(refusal(toml("iptables = true")), HasSubstr("unknown key"));
}

TEST(Config, WhereTheHostIsForItsEndpoints) {
  const Ip v4 = *Ip::parse("10.0.0.1");
  const Ip v6 = *Ip::parse("fd00::1");
  EXPECT_THAT(*json(R"({"host-gateway-ip": "10.0.0.1", "host-gateway-ips": ""})")->host_gateway_ips,
              ElementsAre(v4));
  EXPECT_THAT(*toml("host-gateway-ips = ['fd00::1', '10.0.0.1']")->host_gateway_ips,
              ElementsAre(v6, v4));
  const auto wrong = [](std::string_view list) {
    return refusal(toml("host-gateway-ips = " + std::string(list)));
  };
  EXPECT_THAT(wrong("['10.0.0.1', '10.0.0.2']"), HasSubstr("one IPv4 and one IPv6"));
  EXPECT_THAT(wrong("['host']"), HasSubstr("\"host\" is not a unicast IP address"));
  EXPECT_THAT(wrong("['ff02::1']"), HasSubstr("not a unicast IP address"));
  EXPECT_THAT(wrong("['0.0.0.0']"), HasSubstr("cannot be the address of this host"));
  EXPECT_THAT(wrong("[7]"), HasSubstr("must be an IP address"));
  EXPECT_THAT(refusal(toml("host-gateway-ip = '10.0.0.1'\nhost-gateway-ips = ['10.0.0.1']")),
              HasSubstr("line 2: host-gateway-ips: another key already sets this option"));
}

TEST(Config, AFirewallMarkIsWrittenAsDockers) {
  const auto mark = [](const std::string& text) {
    const auto config = json("{\"bridge-accept-fwmark\": \"" + text + "\"}");
    return config ? config->bridge_accept_fwmark : std::nullopt;
  };
  EXPECT_EQ(mark("1"), (vxlan::PacketMark{1, 0xffffffff}));
  EXPECT_EQ(mark("0x40000/0xFF0000"), (vxlan::PacketMark{0x40000, 0xff0000}));
  EXPECT_EQ(mark("0b10/0o17"), (vxlan::PacketMark{2, 15}));
  EXPECT_EQ(mark("010/0X8"), (vxlan::PacketMark{8, 8}));
  EXPECT_EQ(mark("4294967295"), (vxlan::PacketMark{0xffffffff, 0xffffffff}));
  EXPECT_FALSE(mark(""));
  const auto wrong = [](const std::string& text) {
    return refusal(toml("bridge-accept-fwmark = '" + text + "'"));
  };
  for (const char* text :
       {"", "/", "1/", "/1", "x", "0x", "08", "-1", "1 ", "1/2/3", "4294967296"}) {
    EXPECT_THAT(wrong(text), HasSubstr("MARK or MARK/MASK")) << text;
  }
  EXPECT_THAT(wrong("0"), HasSubstr("unmarked packets"));
  EXPECT_THAT(wrong("0/1"), HasSubstr("unmarked packets"));
  EXPECT_THAT(wrong("3/1"), HasSubstr("matches nothing"));
  EXPECT_THAT(refusal(toml("bridge-accept-fwmark = 1")), HasSubstr("must be MARK or MARK/MASK"));
}

TEST(Config, SearchListAndOptionsAreThoseOfEndpoints) {
  const auto config = toml("dns-search = ['a.example', 'b']\ndns-opts = ['ndots:1', 'rotate']");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_THAT(*config->dns_search, ElementsAre("a.example", "b"));
  EXPECT_THAT(*config->dns_opts, ElementsAre("ndots:1", "rotate"));
  EXPECT_THAT(refusal(toml("dns-search = ['a b']")), HasSubstr("search domain"));
  EXPECT_THAT(refusal(toml("dns-opts = ['a b']")), HasSubstr("DNS option"));
  EXPECT_THAT(refusal(toml("dns-opts = 'rotate'")), HasSubstr("list of strings"));
}

TEST(Config, ErrorsSayWhereAndWhat) {
  EXPECT_THAT(refusal(toml("\n\ndsn = ['1.1.1.1']\n")),
              testing::AllOf(HasSubstr("line 3"), HasSubstr("\"dsn\""), HasSubstr("\"dns\"")));
  EXPECT_THAT(refusal(json("{\"default-adress-pools\": []}")), HasSubstr("default-address-pools"));
  EXPECT_THAT(refusal(toml("log-level = 'loud'")), HasSubstr("debug, info, warn or error"));
  EXPECT_THAT(refusal(toml("log-level = 3")), HasSubstr("must be a string"));
  EXPECT_THAT(refusal(toml("dns = '1.1.1.1'")), HasSubstr("list of addresses"));
  EXPECT_THAT(refusal(toml("dns = ['one']")), HasSubstr("not an IP address"));
  EXPECT_THAT(refusal(toml("dns = ['0.0.0.0']")),
              HasSubstr("cannot be the address of a DNS server"));
  EXPECT_THAT(refusal(toml("ip-forward = 'no'")), HasSubstr("true or false"));
  EXPECT_THAT(refusal(toml("state-dir = 'here'")), HasSubstr("absolute path"));
  EXPECT_THAT(refusal(toml("socket = ''")), HasSubstr("absolute path"));
  EXPECT_THAT(refusal(toml("dns = [")), HasSubstr("line 1"));
  EXPECT_THAT(refusal(toml("dns = 2020-01-01")), HasSubstr("date"));
  EXPECT_THAT(refusal(toml("log-level = 'info'\nlog-level = 'warn'")), HasSubstr("line 2"));
  EXPECT_THAT(refusal(json("{\n\"dns\": [}")), HasSubstr("line 2"));
  EXPECT_THAT(refusal(json("[]")), HasSubstr("object"));
  EXPECT_THAT(refusal(json("{")), HasSubstr("line 1"));
  EXPECT_THAT(refusal(json("{} {}")), HasSubstr("after the end of the JSON"));
  EXPECT_THAT(refusal(json("{\"dsn\": null}")), HasSubstr("unknown key"));
}

TEST(Config, PoolsAreSubnetsThatAreApart) {
  const auto pools = [](std::string_view list) {
    return refusal(toml("default-address-pools = [" + std::string(list) + "]"));
  };
  EXPECT_EQ(pools("{base = '10.0.0.0/8', size = 24}, {base = '11.0.0.0/8', size = 8}"), "accepted");
  EXPECT_THAT(pools("{base = '10.0.0.1/8', size = 24}"), HasSubstr("use 10.0.0.0/8"));
  EXPECT_THAT(pools("{base = '10.0.0.0', size = 24}"), HasSubstr("not a subnet"));
  EXPECT_THAT(pools("{base = '10.0.0.0/16', size = 15}"), HasSubstr("from 16 to 30"));
  EXPECT_THAT(pools("{base = '10.0.0.0/16', size = 31}"), HasSubstr("from 16 to 30"));
  EXPECT_THAT(pools("{base = 'fd00::/48', size = 127}"), HasSubstr("from 48 to 126"));
  EXPECT_THAT(pools("{base = '10.0.0.0/16'}"), HasSubstr("needs a base"));
  EXPECT_THAT(pools("{base = '10.0.0.0/16', size = 24, mask = 3}"), HasSubstr("\"mask\""));
  EXPECT_THAT(pools("{base = '10.0.0.0/8', size = 24}, {base = '10.1.0.0/16', size = 24}"),
              HasSubstr("overlaps 10.0.0.0/8"));
  EXPECT_THAT(pools("7"), HasSubstr("{base, size}"));
}

TEST(Config, OptionsOfNetworksAreCheckedAsThoseOfCreate) {
  EXPECT_THAT(
      refusal(toml("[default-network-opts.bridge]\n'com.docker.network.driver.mtoo' = '1'")),
      HasSubstr("com.docker.network.driver.mtu"));
  EXPECT_THAT(refusal(toml("[default-network-opts.bridge]\n'com.docker.network.driver.mtu' = 1")),
              HasSubstr("must be a string"));
  EXPECT_THAT(refusal(toml("[default-network-opts.brigde]")), HasSubstr("driver \"brigde\""));
}

TEST(Config, DeepNestingIsRefused) {
  std::string deep = "dns = ";
  for (int i = 0; i < 200; ++i) deep += '[';
  for (int i = 0; i < 200; ++i) deep += ']';
  EXPECT_NE(refusal(toml(deep)), "accepted");
  EXPECT_NE(refusal(json("{\"dns\":" + deep.substr(6) + "}")), "accepted");
}

TEST(Config, KeysAreChangedWithinReason) {
  EXPECT_EQ(toml("")->encryption_rekey, std::nullopt);
  EXPECT_EQ(toml("encryption-rekey = 2")->encryption_rekey, 2U);
  EXPECT_EQ(toml("encryption-rekey = 3600")->encryption_rekey, 3600U);
  for (const std::string value : {"1", "3601", "-5"}) {
    EXPECT_THAT(refusal(toml("encryption-rekey = " + value)), HasSubstr("from 2 to 3600 seconds"));
  }
  EXPECT_THAT(refusal(toml("encryption-rekey = '2m'")), HasSubstr("a number of seconds"));
}

TEST(Config, TheDataPlanesHoldTimeIsBounded) {
  EXPECT_EQ(toml("data-plane-hold = 5")->data_plane_hold, 5U);
  for (const std::string value : {"4", "86401"}) {
    EXPECT_THAT(refusal(toml("data-plane-hold = " + value)), HasSubstr("from 5 to 86400 seconds"));
  }
}

TEST(Config, TheDeadAreMissedWithinReason) {
  EXPECT_EQ(toml("")->detection_time, std::nullopt);
  EXPECT_EQ(toml("detection-time = 1")->detection_time, 1U);
  EXPECT_EQ(toml("detection-time = 60")->detection_time, 60U);
  for (const std::string value : {"0", "61"}) {
    EXPECT_THAT(refusal(toml("detection-time = " + value)), HasSubstr("from 1 to 60 seconds"));
  }
}

TEST(Config, WhatNeedsARestartIsNamed) {
  const Config running = *toml("state-dir = '/a'\nlog-level = 'info'");
  const Config wanted = *toml(
      "state-dir = '/b'\nlog-level = 'warn'\nip-forward = true\nencryption-rekey = 60\n"
      "detection-time = 2\ndata-plane-hold = 60");
  EXPECT_THAT(fixed_differences(running, wanted),
              ElementsAre("state-dir", "ip-forward", "encryption-rekey", "data-plane-hold",
                          "detection-time"));
}

TEST(Config, TheFastPathIsOptionalAndNeedsARestart) {
  const Config enabled = *toml("overlay-fast-path = true");
  EXPECT_EQ(enabled.overlay_fast_path, true);
  EXPECT_EQ(toml("")->overlay_fast_path, std::nullopt);
  EXPECT_THAT(refusal(toml("overlay-fast-path = 1")), HasSubstr("overlay-fast-path: must be"));
  EXPECT_THAT(fixed_differences(*toml(""), enabled), ElementsAre("overlay-fast-path"));
}

TEST(Config, WhatDockerTakesStopsNoDaemon) {
  const auto config = json(R"({"log-level": "fatal", "bridge": "none", "mtu": 1400, "icc": false,
    "dns": null, "log-opts": {"tag": null}, "default-network-opts": {"bridge": null,
    "overlay": {"com.docker.network.driver.mtu": "1400"}}})");
  ASSERT_TRUE(config) << config.error().message;
  EXPECT_EQ(config->log_level, "error");
  EXPECT_FALSE(config->dns || config->mtu || config->icc);
  EXPECT_THAT(config->notes, ElementsAre(HasSubstr("fatal"), HasSubstr("icc"), HasSubstr("mtu"),
                                         HasSubstr("overlay")));
  EXPECT_THAT(refusal(toml("bridge = 'none'\nmtu = 1400")), HasSubstr("remove the other options"));
  EXPECT_THAT(refusal(toml("log-level = 'fatal'")), HasSubstr("invalid level"));
}

TEST(Config, EncryptionIsNeverPassedOver) {
  for (const std::string value : {"\"\"", "\"true\"", "null"}) {
    const auto config =
        json(R"({"default-network-opts": {"overlay": {"encrypted": )" + value + "}}}");
    EXPECT_THAT(refusal(config), HasSubstr("shoal update --encrypt-by-default")) << value;
  }
}

TEST(Config, ResolversThatAreNotAskedAreToldOf) {
  EXPECT_TRUE(toml("dns = ['::1', '::2', '::3']")->notes.empty());
  EXPECT_THAT(toml("dns = ['::1', '::2', '::3', '::4']")->notes, ElementsAre(HasSubstr("first 3")));
}

TEST(Config, SubnetsThatNoNetworkCanHaveAreRefused) {
  for (const std::string subnet :
       {"169.254.0.0/16", "127.0.0.0/8", "239.1.0.0/16", "fe80::/16", "ff02::/16"}) {
    EXPECT_THAT(refusal(toml("gwbridge-subnets = ['" + subnet + "']")), HasSubstr("link-local"));
    EXPECT_THAT(refusal(toml("default-address-pools = [{base = '" + subnet + "', size = 24}]")),
                HasSubstr("link-local"));
  }
  const std::string bip = "bip = '10.9.0.1/24'\n";
  EXPECT_THAT(refusal(toml(bip + "gwbridge-subnets = ['10.9.0.0/22']")),
              HasSubstr("overlaps 10.9.0.0/24"));
  EXPECT_EQ(refusal(toml(bip + "gwbridge-subnets = ['10.9.4.0/22', 'fd00::/64']")), "accepted");
}

}  // namespace
}  // namespace shoal::node
