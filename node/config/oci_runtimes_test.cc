#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>

#include "node/config/load.h"

namespace shoal::node {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Key;

Result<Config> load_text(const std::string& text) {
  const std::string path = testing::TempDir() + "shoal-runtimes-" + std::to_string(getpid()) +
                           (text.starts_with('{') ? ".json" : ".toml");
  std::ofstream(path) << text;
  Result<Config> config = load_config(path);
  std::remove(path.c_str());
  return config;
}

TEST(RuntimeKeys, AllOfDockersFormsAreRead) {
  const Config config = load_text(R"({"default-runtime": "nvidia", "runtimes": {
    "nvidia": {"path": "true", "args": []},
    "debug": {"Path": "/bin/sh", "runtimeArgs": ["--debug", ""], "options": null},
    "typed": {"runtimeType": "io.containerd.runc.v2",
              "options": {"BinaryName": "true", "NoNewKeyring": true, "IoUid": 7}},
    "gvisor": {"runtimeType": "/bin/sh", "options": {"TypeUrl": "t", "ConfigPath": "/c"}}}})")
                            .value();
  EXPECT_THAT(config.notes, IsEmpty());
  EXPECT_EQ(config.default_runtime, "nvidia");
  const worker::OciRuntimes expected = {
      {"nvidia", {.path = "true"}},
      {"debug", {.path = "/bin/sh", .arguments = {"--debug", ""}}},
      {"typed",
       {.shim = "io.containerd.runc.v2",
        .options = {.binary_name = "true", .no_new_keyring = true, .io_uid = 7}}},
      {"gvisor", {.shim = "/bin/sh", .options = {.type_url = "t", .config_path = "/c"}}}};
  EXPECT_EQ(config.runtimes, expected);
  EXPECT_THAT(fixed_differences({}, config), ElementsAre("runtimes", "default-runtime"));
}

TEST(RuntimeKeys, AMistakeIsAnErrorOnlyInToml) {
  struct Case {
    const char *json, *toml, *message;
  };
  const Case cases[] = {
      {R"("x": {})", "x = {}", "either a runtimeType or a path must be configured"},
      {R"("x": {"path": "a", "runtimeType": "b"})", "x = {path = 'a', runtimeType = 'b'}",
       "cannot configure both path and runtimeType"},
      {R"("x": {"path": "a", "options": {"b": 1}})", "x = {path = 'a', options = {b = 1}}",
       "options cannot be used with a path runtime"},
      {R"("x": {"runtimeType": "a", "runtimeArgs": ["b"]})",
       "x = {runtimeType = 'a', runtimeArgs = ['b']}", "args cannot be used with a runtimeType"},
      {R"("runc": {"path": "a"})", "runc = {path = 'a'}", "runtime name 'runc' is reserved"},
      {R"("a/b": {"path": "a"})", "'a/b' = {path = 'a'}", "invalid runtime name"},
      {R"("x": "a")", "x = 'a'", "must be a table"},
      {R"("x": {"path": "a", "runtimeArgs": [1]})", "x = {path = 'a', runtimeArgs = [1]}",
       "must be a string"}};
  for (const Case& each : cases) {
    const std::string json = R"({"runtimes": {"good": {"path": "true"}, )";
    const Config config = load_text(json + each.json + "}}").value();
    EXPECT_THAT(config.runtimes, ElementsAre(Key("good"))) << each.json;
    EXPECT_THAT(config.health_warnings, ElementsAre(HasSubstr(each.message)));
    EXPECT_THAT(load_text(std::string("[runtimes]\n") + each.toml).error().message,
                HasSubstr(each.message));
  }
  EXPECT_THAT(load_text("runtimes = {x = {path = 'a', args = ['b']}}").error().message,
              HasSubstr("unknown key \"args\""));
  EXPECT_THAT(load_text("default-runtime = 'x'").error().message, HasSubstr("does not exist"));
  EXPECT_THAT(load_text("runtims = {}").error().message, HasSubstr("did you mean \"runtimes\""));
}

TEST(RuntimeKeys, RuncReplacesAnUnusableDefaultOfADaemonJson) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"default-runtime": "x"})", "does not exist"},
      {R"({"default-runtime": 1})", "must be a string"},
      {R"({"default-runtime": "x", "runtimes": ["x"]})", "does not exist"},
      {R"({"default-runtime": "x", "runtimes": {"x": {"path": "shoal-absent"}}})", "not installed"},
      {R"({"default-runtime": "x", "runtimes": {"x": {"path": "/etc"}}})", "executable file"},
      {R"({"default-runtime": "io.containerd.absent.v1"})", "containerd-shim-absent-v1"}};
  for (const auto& [json, reason] : cases) {
    const Config config = load_text(json).value();
    EXPECT_EQ(config.default_runtime, std::nullopt) << json;
    ASSERT_THAT(config.health_warnings, testing::Not(IsEmpty())) << json;
    EXPECT_THAT(config.health_warnings.back(),
                AllOf(HasSubstr("\"default-runtime\" is ignored"), HasSubstr(reason)));
  }
}

TEST(RuntimeKeys, TomlKeepsADefaultThatIsNotInstalled) {
  const Config config =
      load_text("default-runtime = 'x'\nruntimes = {x = {path = 'shoal-absent'}}").value();
  EXPECT_EQ(config.default_runtime, "x");
  EXPECT_THAT(config.notes, ElementsAre(HasSubstr("\"shoal-absent\" is not installed")));
}

}  // namespace
}  // namespace shoal::node
