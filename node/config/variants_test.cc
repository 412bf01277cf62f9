// A configuration file gives the same result however an editor saved it, or an error that names the
// cause. A daemon.json that dockerd starts with is accepted.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/config/config.h"
#include "node/config/syntax.h"
#include "tests/text/saved_forms.h"

namespace shoal::node {
namespace {

using test::replace_all;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr char kJson[] = R"({
"log-level": "warn",
"dns": ["9.9.9.9"],
"icc": false,
"labels": ["site=café"],
"default-address-pools": [{"base": "fd00:ab::/48", "size": 64}]
}
)";
constexpr char kToml[] = R"(# café
log-level = "warn"
dns = ["9.9.9.9"]
icc = false
[[default-address-pools]]
base = "fd00:ab::/48"
size = 64
)";

Result<Config> read(Dialect dialect, std::string_view text) {
  const Table root = SHOAL_TRY(dialect == Dialect::kDocker ? parse_json(text) : parse_toml(text));
  return interpret(root, dialect);
}

std::string error_of(Dialect dialect, std::string_view text) {
  const Result<Config> config = read(dialect, text);
  return config ? "accepted" : config.error().message;
}

Config accepted(std::string_view json) {
  const Result<Config> config = read(Dialect::kDocker, json);
  EXPECT_TRUE(config) << json << ": " << config.error().message;
  return config ? *config : Config();
}

void expect_forms(Dialect dialect, const std::string& clean, std::vector<test::SavedForm> forms) {
  const Result<Config> expected = read(dialect, clean);
  ASSERT_TRUE(expected) << expected.error().message;
  ASSERT_EQ(expected->log_level, "warn");
  for (test::SavedForm& form : test::saved_forms(clean)) forms.push_back(std::move(form));
  forms.push_back({"trailing spaces", replace_all(clean, "\n", " \t\n"), ""});
  forms.push_back({"upper-case level", replace_all(clean, "warn", "WARN"), ""});
  forms.push_back({"upper-case address", replace_all(clean, "fd00:ab", "FD00:AB"), ""});
  forms.push_back({"upper-case key", replace_all(clean, "dns", "DNS"), "did you mean \"dns\"?"});
  forms.push_back({"underscore", replace_all(clean, "log-", "log_"), "did you mean \"log-level\""});
  forms.push_back({"quoted boolean", replace_all(clean, "false", "\"false\""), "icc: must be"});
  forms.push_back({"upper-case boolean", replace_all(clean, "false", "False"), "line 4"});
  for (const test::SavedForm& form : forms) {
    SCOPED_TRACE(form.name);
    EXPECT_THAT(error_of(dialect, form.bytes),
                HasSubstr(form.error.empty() ? "accepted" : form.error));
    if (const auto config = read(dialect, form.bytes)) {
      EXPECT_EQ(*config, *expected);
    }
  }
}

TEST(ConfigVariants, DaemonJson) {
  expect_forms(Dialect::kDocker, kJson,
               {{"one line", replace_all(kJson, "\n", ""), ""},
                {"spaces around colons", replace_all(kJson, "\": ", "\"\t :  "), ""},
                {"upper-case pool field", replace_all(kJson, "base", "Base"), ""},
                {"comment", std::string("// ours\n") + kJson, "line 1: JSON does not allow comm"},
                {"trailing comma", replace_all(kJson, "}]", "}],"), "does not allow a comma"}});
}

TEST(ConfigVariants, Toml) {
  expect_forms(Dialect::kShoal, kToml,
               {{"no spaces", replace_all(kToml, " = ", "="), ""},
                {"single quotes", replace_all(kToml, "\"", "'"), ""},
                {"upper-case pool field", replace_all(kToml, "base", "Base"), "\"Base\""}});
}

TEST(DaemonJson, AnEmptyFileSetsNothing) {
  EXPECT_EQ(accepted(""), Config());
  EXPECT_EQ(accepted("\ufeff \r\n"), Config());
}

TEST(DaemonJson, EachSettingWithoutEffectGivesOneWarning) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"ipv6": false, "fixed-cidr-v6": "2001:db8:1::/64"})", "\"fixed-cidr-v6\" is ignored"},
      {R"({"default-gateway-v6": "2001:db8::1"})", "\"default-gateway-v6\" is ignored"},
      {R"({"bip6": "2001:db8::1/64"})", "\"bip6\" is ignored"},
      {R"({"default-gateway": "172.17.0.254"})", "\"default-gateway\" is ignored"},
      {R"({"default-network-opts": {"bridge": {"colour": "red"}}})", "bridge option \"colour\""},
      {R"({"storage-driver": "overlay2"})", "\"storage-driver\" is ignored"},
      {R"({"init": false})", "\"init\" is ignored"},
      {R"({"http-proxy": "http://proxy"})", "\"http-proxy\" is ignored"},
      {R"({"dns-opts": ["ndots: 1"]})", "\"ndots: 1\" is ignored"},
      {R"({"insecure-registry": ["hub"]})", "\"insecure-registry\" is ignored"},
      {R"({"cluster-store": "consul://db"})", "\"cluster-store\" is ignored"},
      {R"({"selinux-enabled": false})", "\"selinux-enabled\" is ignored"},
      {R"({"seccomp-profile": "unconfined"})", "\"seccomp-profile\" is ignored"},
      {R"({"iptables": true})", "\"iptables\" is ignored"}};
  for (const auto& [json, warning] : cases) {
    Config config = accepted(json);
    EXPECT_THAT(config.notes, ElementsAre(HasSubstr(warning))) << json;
    EXPECT_THAT(config.health_warnings, IsEmpty()) << json;
    EXPECT_FALSE(config.fixed_cidr_v6 || config.default_gateway_v6 || config.bridge) << json;
  }
}

TEST(DaemonJson, PoolsAreReadAsDockerdReadsThem) {
  const Config config = accepted(R"({"default-address-pools": [
    {"base": "172.17.0.0/12", "size": 24}, {"base": "172.20.0.0/16", "size": 28, "scope": "local"},
    {"base": "169.254.0.0/16", "size": 24}, {"base": "10.0.0.0/8", "size": 32}]})");
  ASSERT_TRUE(config.default_address_pools);
  EXPECT_THAT(*config.default_address_pools,
              ElementsAre(worker::LocalPool{*Prefix::parse("172.16.0.0/12"), 24},
                          worker::LocalPool{*Prefix::parse("172.20.0.0/16"), 28}));
  EXPECT_THAT(config.notes, ElementsAre(HasSubstr("treated as 172.16.0.0/12"), HasSubstr("scope"),
                                        HasSubstr("169.254.0.0/16"), HasSubstr("10.0.0.0/8")));
  EXPECT_THAT(error_of(Dialect::kDocker,
                       R"({"default-address-pools": [{"base": "10.0.0.0/16", "size": 8}]})"),
              HasSubstr("from 16 to 30"));
}

TEST(DaemonJson, UsableValuesSurviveNextToIgnoredOnes) {
  const Config config = accepted(R"({"bip": "192.168.1.1/24", "fixed-cidr": "192.168.1.5/25",
    "dns": ["0.0.0.0", "10.20.1.2"], "resolv-conf": "/run/resolv.conf",
    "default-network-opts": {"bridge": {"com.docker.network.driver.mtu": "1400", "x": "y"}}})");
  EXPECT_EQ(config.fixed_cidr, *Prefix::parse("192.168.1.0/25"));
  EXPECT_EQ(config.dns, std::vector{*ZonedIp::parse("10.20.1.2")});
  EXPECT_EQ(config.resolv_conf, "/run/resolv.conf");
  ASSERT_TRUE(config.default_network_opts);
  EXPECT_EQ(config.default_network_opts->at("bridge").size(), 1U);
  EXPECT_THAT(config.notes, ElementsAre(HasSubstr("0.0.0.0"), HasSubstr("\"x\"")));
  EXPECT_FALSE(accepted(R"({"bip": "10.1.0.1/24", "fixed-cidr": "10.1.0.0/16"})").fixed_cidr);
}

TEST(DaemonJson, AMissingProtectionIsRefused) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"userns-remap": "default"})", "userns-remap: Shoal does not apply"},
      {R"({"seccomp-profile": "/etc/seccomp.json"})", "seccomp-profile: Shoal does not apply"},
      {R"({"selinux-enabled": true})", "selinux-enabled: Shoal does not apply"},
      {R"({"authorization-plugins": ["opa"]})", "authorization-plugins: Shoal does not apply"},
      {R"({"rootless": true})", "rootless: Shoal does not apply"},
      {R"({"default-network-opts": {"bridge": {"icc": "false"}}})", "bridge.enable_icc"},
      {R"({"default-network-opts": {"overlay": {"shoal.multicast": "false"}}})",
       "does not apply the protection"}};
  for (const auto& [json, error] : cases) {
    EXPECT_THAT(error_of(Dialect::kDocker, json), HasSubstr(error)) << json;
  }
  EXPECT_THAT(accepted(R"({"userns-remap": "", "authorization-plugins": []})").health_warnings,
              IsEmpty());
}

TEST(DaemonJson, NoNewPrivilegesIsRead) {
  const Config config = accepted(R"({"no-new-privileges": true})");
  EXPECT_EQ(config.no_new_privileges, true);
  EXPECT_THAT(config.notes, IsEmpty());
  EXPECT_THAT(fixed_differences(Config(), config), ElementsAre("no-new-privileges"));
}

TEST(DaemonJson, AnUnknownRuntimeIsAStatusWarning) {
  const Config config = accepted(R"({"default-runtime": "runsc"})");
  EXPECT_THAT(config.health_warnings, ElementsAre(HasSubstr("default-runtime")));
  EXPECT_THAT(config.notes, Contains(HasSubstr("default-runtime")));
}

TEST(DaemonJson, ASettingThatDockerdWouldApplyIsAStatusWarning) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"bridge": "br0"})", "instead of \"br0\""},
      {R"({"init": true})", "\"init\" is ignored"},
      {R"({"data-root": "/srv/docker"})", "\"data-root\" is ignored"},
      {R"({"storage-driver": "zfs"})", "\"storage-driver\" is ignored"},
      {R"({"default-network-opts": {"overlay": {"a": "b"}}})", "driver \"overlay\""},
      {R"({"key-of-a-later-docker": 1})", "unknown option \"key-of-a-later-docker\""}};
  for (const auto& [json, warning] : cases) {
    const Config config = accepted(json);
    EXPECT_THAT(config.health_warnings, ElementsAre(HasSubstr(warning))) << json;
    EXPECT_EQ(config.notes, config.health_warnings) << json;
    EXPECT_FALSE(config.bridge) << json;
  }
  EXPECT_THAT(error_of(Dialect::kDocker, R"({"userns-remp": "default"})"),
              HasSubstr("did you mean \"userns-remap\"?"));
  EXPECT_THAT(error_of(Dialect::kShoal, "key-of-a-later-docker = 1"),
              ::testing::EndsWith("unknown key"));
}

TEST(DaemonJson, ProxiesAndContainerDefaultsAreRead) {
  const Config config = accepted(R"({"default-stop-timeout": 30,
    "proxies": {"http-proxy": "http://a:3128", "https-proxy": "", "no-proxy": "*.example"},
    "default-ulimits": {"nofile": {"Name": "nofile", "Soft": 2345, "Hard": 4000},
                        "memlock": {"soft": -1, "hard": -1}}})");
  EXPECT_THAT(config.notes, IsEmpty());
  EXPECT_EQ(config.default_stop_timeout, 30U);
  EXPECT_EQ(config.http_proxy, "http://a:3128");
  EXPECT_EQ(config.https_proxy, std::nullopt);
  EXPECT_EQ(config.no_proxy, "*.example");
  EXPECT_EQ(config.default_ulimits,
            worker::DefaultUlimits({{"memlock", {-1, -1}}, {"nofile", {2345, 4000}}}));
  EXPECT_THAT(fixed_differences(Config(), config),
              ElementsAre("proxies", "default-ulimits", "default-stop-timeout"));

  const std::pair<const char*, const char*> mistakes[] = {
      {R"({"proxies": {"ftp-proxy": "x"}})", "expected http-proxy"},
      {R"({"proxies": {"http-proxy": "a\u0000b"}})", "control characters"},
      {R"({"default-ulimits": {"files": {"Soft": 1, "Hard": 1}}})", "invalid ulimit type: files"},
      {R"({"default-ulimits": {"nofile": {"Soft": 2, "Hard": 1}}})", "2 > 1"},
      {R"({"default-ulimits": {"nofile": {"Soft": "2"}}})", "must be an integer"},
      {R"({"default-stop-timeout": -1})", "must be from 0"}};
  for (const auto& [json, error] : mistakes) {
    EXPECT_THAT(error_of(Dialect::kDocker, json), HasSubstr(error));
  }
}

std::string repeated(const std::string& text, int count) {
  std::string out;
  for (int i = 0; i < count; ++i) out += text;
  return out;
}

TEST(MetricsAddr, TakesDockersFormsAndNamesAWrongValue) {
  for (const auto& [text, address] : {std::pair{"localhost:9323", "127.0.0.1:9323"},
                                      {":9323", "0.0.0.0:9323"},
                                      {"[::1]:80", "[::1]:80"}}) {
    EXPECT_EQ(parse_metrics_addr(text)->value_or(HostPort()).str(), address);
  }
  EXPECT_FALSE(parse_metrics_addr("")->has_value());
  for (const std::string text : {"9323", "10.0.0.1", "10.0.0.1:0", "10.0.0.1:65536", "host:9323"}) {
    EXPECT_THAT(error_of(Dialect::kShoal, "metrics-addr = '" + text + "'"), HasSubstr(text));
  }
  EXPECT_THAT(read(Dialect::kDocker, R"({"metrics-addr": "host:9323"})")->notes,
              ElementsAre(HasSubstr("the metrics are off")));
  EXPECT_THAT(error_of(Dialect::kShoal, "log-format = 'xml'"), HasSubstr("text or json"));
}

TEST(ConfigLimits, DeepFilesAreRefused) {
  const std::string key = repeated("a.", 400'000) + "a";
  for (const std::string& text :
       {"\n" + key + " = 1", "\n[" + key + "]", "\n[[" + key + "]]", "\nx = {" + key + " = 1}",
        "x = '''a'b''''\n" + key + " = 1", "x = \"\\\"#\"\n" + repeated("'a' . ", 99) + "a = 1",
        "\nx = " + repeated("[", 400'000)}) {
    EXPECT_THAT(error_of(Dialect::kShoal, text), AllOf(HasSubstr("line 2"), HasSubstr("32 levels")))
        << text.substr(0, 20);
  }
  EXPECT_THAT(error_of(Dialect::kDocker, "{\"dns\": " + repeated("[", 400'000)),
              HasSubstr("32 levels"));
}

TEST(ConfigLimits, OnlyKeysCount) {
  std::string many;
  for (int i = 0; i < 60'000; ++i) many += "k" + std::to_string(i) + ".a = 1\n";
  EXPECT_THAT(error_of(Dialect::kShoal, many), HasSubstr("too many keys"));
  const std::string dots = repeated("a.[", 20'000);
  EXPECT_EQ(error_of(Dialect::kShoal, "# " + dots + "\nsocket = '/" + dots + "'"), "accepted");
}

}  // namespace
}  // namespace shoal::node
