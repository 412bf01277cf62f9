#include "containers/logs/log_settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/spec/log_config.h"

namespace shoal::worker {
namespace {

containers::Container logging_container(const std::string& driver, const LogOptions& options) {
  containers::Container record;
  record.set_id("id");
  record.set_has_log_drivers(true);
  record.mutable_spec()->set_log_driver(driver);
  for (const auto& [key, text] : options) {
    EXPECT_TRUE(set_typed_log_option(key, text, *record.mutable_spec()).ok());
    (*record.mutable_spec()->mutable_log_options())[key] = text;
  }
  return record;
}

TEST(LogSettings, TheDaemonsOptionsApplyOnlyToItsDriver) {
  const ContainerDefaults defaults{
      {}, {}, "syslog", {{"tag", "all"}, {"syslog-facility", "mail"}, {"cache-max-file", "2"}}};
  containers::ContainerSpec plain = logging_container("", {{"tag", "own"}}).spec();
  ASSERT_TRUE(complete_log_settings(defaults, plain).ok());
  EXPECT_EQ(plain.log_driver(), "syslog");
  EXPECT_EQ(log_options_of(plain),
            (LogOptions{{"tag", "own"}, {"syslog-facility", "mail"}, {"cache-max-file", "2"}}));
  containers::ContainerSpec other = logging_container("json-file", {}).spec();
  ASSERT_TRUE(complete_log_settings(defaults, other).ok());
  EXPECT_EQ(log_options_of(other), (LogOptions{{"cache-max-file", "2"}}));
}

TEST(LogSettings, OnlyATrueValueSkipsVerification) {
  const auto skips = [](const char* value) {
    const std::string key = "syslog-tls-skip-verify";
    return decode_log_options("syslog", {{key, value}}).value().contains(key);
  };
  for (const char* value : {"true", "True", "1", "yes"}) EXPECT_TRUE(skips(value)) << value;
  for (const char* value : {"false", "0", "no", "", "ture"}) EXPECT_FALSE(skips(value)) << value;
}

TEST(LogSettings, ANewSpecNeedsAKnownValueToSkipVerification) {
  const auto check = [](const char* value) {
    LogOptions options;
    options["syslog-tls-skip-verify"] = value;
    return check_new_log_options(options).ok();
  };
  for (const char* value : {"True", "1", "false", "no", ""}) EXPECT_TRUE(check(value)) << value;
  EXPECT_FALSE(check("ture"));
}

TEST(LogSettings, InvalidOptionsAreRefusedByName) {
  const std::tuple<const char*, LogOptions, const char*> cases[] = {
      {"", {{"syslog-address", "udp://a"}}, "unknown log opt 'syslog-address' for json-file"},
      {"", {{"labels-regex", "("}}, "labels-regex"},
      {"", {{"mode", "fast"}}, "blocking non-blocking"},
      {"", {{"max-buffer-size", "1m"}}, "mode=non-blocking"},
      {"syslog", {{"syslog-facility", "24"}}, "a facility"},
      {"syslog", {{"syslog-address", "a:514"}}, "PROTOCOL://HOST:PORT"},
      {"syslog", {{"syslog-address", "udp"}}, "PROTOCOL://HOST:PORT"},
      {"syslog", {{"syslog-address", "udp://-a"}}, "PROTOCOL://HOST:PORT"},
      {"syslog", {{"syslog-address", "udp://a:65536"}}, "PROTOCOL://HOST:PORT"},
      {"syslog", {{"syslog-address", "unix://relative"}}, "absolute path"},
      {"gelf", {}, "gelf-address is a required parameter"},
      {"gelf", {{"gelf-address", "udp://a"}}, "PROTOCOL://HOST:PORT"},
      {"gelf", {{"gelf-address", "tcp://a:1"}, {"gelf-compression-type", "none"}}, "for UDP"},
      {"fluentd", {{"fluentd-address", "udp://a:1"}}, "tcp tls unix"},
      {"fluentd", {{"fluentd-retry-wait", "soon"}}, "a duration"},
      {"journald", {{"journald-address", "unix:///a"}}, "unknown log opt"}};
  for (const auto& [driver, options, words] : cases) {
    containers::ContainerSpec spec = logging_container(driver, options).spec();
    const Status valid = complete_log_settings({}, spec);
    ASSERT_FALSE(valid.ok()) << words;
    EXPECT_THAT(valid.error().message, testing::HasSubstr(words));
  }
}

TEST(LogSettings, AddressesHaveDockersDefaults) {
  const std::tuple<std::string, const char*, const char*> cases[] = {
      {"syslog", "", "unix /dev/log "},
      {"syslog", "tcp+tls://logs.example", "tls logs.example 514"},
      {"syslog", "udp://[::1]", "udp ::1 514"},
      {"fluentd", "", "tcp 127.0.0.1 24224"},
      {"fluentd", ":5", "tcp 127.0.0.1 5"},
      {"fluentd", "localhost", "tcp localhost 24224"}};
  for (const auto& [driver, address, expected] : cases) {
    LogOptions out = decode_log_options(driver, {{driver + "-address", address}}).value();
    EXPECT_EQ(out["transport"] + " " + out["host"] + " " + out["port"], expected);
  }
}

TEST(LogSettings, AttributesAreSelectedByNameAndByPattern) {
  containers::Container record = logging_container(
      "", {{"labels", "a,none"}, {"labels-regex", "^x"}, {"env-regex", "B|a"}, {"tag", "{{.ID}}"}});
  record.mutable_spec()->mutable_labels()->insert({{"a", "1"}, {"b", "2"}, {"xy", "3"}});
  for (const char* variable : {"AB=4=5", "SECRET=6", "a=7"})
    record.mutable_spec()->add_env(variable);
  EXPECT_EQ(log_attributes_of(record),
            (LogAttributes{{"AB", "4=5"}, {"a", "7"}, {"tag", "id"}, {"xy", "3"}}));
}

TEST(LogSettings, OnlyNewContainersOfJsonFileHaveDockersPath) {
  containers::Container record = logging_container("", {});
  EXPECT_EQ(log_path_of("/d", record), "/d/containers/id/id-json.log");
  record.clear_has_log_drivers();
  EXPECT_EQ(log_path_of("/d", record), "/d/id/log/log");
  EXPECT_EQ(json_log_path_of("/d", logging_container("syslog", {})), "");
}

TEST(LogSettings, TheCacheOptionsBoundTheLocalCopy) {
  const LogOptions off = {{"cache-disabled", "true"}};
  EXPECT_EQ(log_bounds_of(logging_container("syslog", off)).files, 0U);
  EXPECT_EQ(log_bounds_of(logging_container("journald", off)).files, 3U);
  const LogBounds bounds = log_bounds_of(
      logging_container("fluentd", {{"cache-max-size", "1k"}, {"cache-max-file", "7"}}));
  EXPECT_EQ(std::pair(bounds.bytes, bounds.files), std::pair(uint64_t{1024}, 7U));
}

}  // namespace
}  // namespace shoal::worker
