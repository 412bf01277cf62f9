// Arguments and files as people type and save them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iostream>

#include "cli/client/containers/container_spec.h"
#include "cli/client/terminal/terminal.h"
#include "cli/commands/test_flags.h"
#include "cli/render/render.h"
#include "model/settings/option_values.h"
#include "model/settings/pair_file.h"
#include "model/settings/service_ports.h"
#include "tests/text/saved_forms.h"

namespace shoal::cli {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using Words = std::vector<std::string>;

std::string usage_error(const Words& words) {
  const auto result = parse(words);
  const auto* message = std::get_if<Message>(&result);
  return message == nullptr ? "accepted" : message->text;
}

template <typename T>
std::string error_text(const Result<T>& result) {
  return result ? "accepted" : result.error().message;
}

class TemporaryFile {
 public:
  TemporaryFile(const std::string& name, const std::string& content)
      : path(testing::TempDir() + std::to_string(getpid()) + name) {
    std::ofstream(path, std::ios::binary) << content;
  }
  ~TemporaryFile() { std::remove(path.c_str()); }
  const std::string path;
};

Result<containers::ContainerSpec> spec_without_warnings(const RunFlags& flags) {
  std::vector<std::string> warnings;
  Result<containers::ContainerSpec> spec = container_spec(flags, warnings);
  EXPECT_EQ(warnings.size(), 0U);
  return spec;
}

TEST(PairFile, EverySavedFormGivesTheSamePairsOrNamesTheCause) {
  const std::string clean = "A=1\n# B=old\nCity=caf\u00e9 #1\nQUOTED=\"x\" \nEMPTY=\nBARE\n";
  for (const test::SavedForm& form : test::saved_forms(clean)) {
    SCOPED_TRACE(form.name);
    const auto pairs = parse_pair_file(form.bytes);
    ASSERT_THAT(error_text(pairs), HasSubstr(form.error.empty() ? "accepted" : form.error));
    if (!pairs) continue;
    EXPECT_THAT(*pairs, ElementsAre("A=1", "City=caf\u00e9 #1", "QUOTED=\"x\" ", "EMPTY=", "BARE"));
  }
}

TEST(PairFile, AnInvalidLineIsNamedWithoutItsValue) {
  for (const std::string line : {"KEY = hunter2", "export KEY=hunter2", "KEY hunter2", "=hunter2",
                                 "KEY\u00a0=hunter2", "KEY=hunter2\xe9"}) {
    EXPECT_THAT(error_text(parse_pair_file("A=1\n" + line)),
                AllOf(HasSubstr("line 2"), Not(HasSubstr("hunter2"))));
  }
  EXPECT_THAT(error_text(read_pair_file("label file", "/")), HasSubstr("Is a directory"));
  EXPECT_THAT(error_text(read_pair_file("label file", "/dev/zero")), HasSubstr("too large"));
}

TEST(PairFile, FlagsOverrideFiles) {
  const TemporaryFile file("caf\xe9", "A=1\r\nB=1\r\nA=2\r\nSHOAL_TEST_UNSET\r\n");
  const auto spec = spec_without_warnings(
      run_flags({"-e", "B=3", "--env-file", file.path, "-l", "B=3", "--label-file", file.path}));
  ASSERT_EQ(error_text(spec), "accepted");
  EXPECT_THAT(spec->env(), ElementsAre("A=2", "B=3"));
  EXPECT_EQ((std::map<std::string, std::string>(spec->labels().begin(), spec->labels().end())),
            (std::map<std::string, std::string>{{"A", "2"}, {"B", "3"}, {"SHOAL_TEST_UNSET", ""}}));
  const auto exec = parse({"exec", "-e", "B=3", "--env-file", file.path, "web", "env"});
  const auto& command = std::get<ContainerCommand>(std::get<Invocation>(exec).command);
  EXPECT_THAT(std::get<ExecCommand>(command).env,
              ElementsAre("A=1", "B=1", "A=2", "SHOAL_TEST_UNSET", "B=3"));
}

// With quadratic merging, this test runs into its timeout.
TEST(PairFile, ManyVariablesAreMerged) {
  std::string lines;
  for (int i = 0; i < 300'000; ++i) lines += "V" + std::to_string(i % 200'000) + "=1\n";
  const TemporaryFile file("many", lines);
  EXPECT_EQ(spec_without_warnings(run_flags({"--env-file", file.path}))->env_size(), 200'000);
}

TEST(Sizes, FractionsAndUnitsAreReadAsDockerReadsThem) {
  const std::pair<const char*, int64_t> sizes[] = {{"1.5g", 1'610'612'736},
                                                   {"0.5M", 524'288},
                                                   {".25k", 256},
                                                   {"0.3k", 307},
                                                   {"0", 0},
                                                   {"32 MB", 33'554'432},
                                                   {"1p", int64_t{1} << 50},
                                                   {"7b", 7},
                                                   {"2Gi", 2'147'483'648}};
  for (const auto& [text, bytes] : sizes) {
    ASSERT_TRUE(parse_bytes(text)) << text;
    EXPECT_EQ(*parse_bytes(text), bytes) << text;
  }
  for (const char* text : {"1,5g", "1.2.3m", "0.5", "1km", "1bb", "1e3", ".", "8192p", "1  g"}) {
    EXPECT_THAT(error_text(parse_bytes(text)), HasSubstr(text));
  }
}

TEST(Arguments, AValueThatIsNotUnderstoodIsRefusedByName) {
  const std::pair<Words, const char*> cases[] = {
      {{"service", "update", "--replicas", "", "web"}, "\"\" for --replicas: expected a number"},
      {{"service", "update", "--update-parallelism=", "web"}, "--update-parallelism"},
      {{"service", "update", "--update-max-failure-ratio", "nan", "web"}, "expected a number"},
      {{"run", "--pids-limit", "99999999999999999999", "box"}, "--pids-limit: the number is too"},
      {{"run", "--cpu-shares", "-5", "box"}, "--cpu-shares"},
      {{"network", "create", "--internal=0ff", "back"}, "\"0ff\" for --internal: expected true"},
      {{"rm", "--force=", "web"}, "--force"},
      {{"run", "-d=2", "box"}, "--detach"},
      {{"run", "-l", "city=caf\xe9", "box"},
       "\"city=caf\\xe9\" for --label: the text is not valid"},
      {{"run", "box", "echo", "--caf\xe9"}, "\"--caf\\xe9\": the text is not valid UTF-8"},
      {{"network", "rm", "back", "caf\xe9"}, "\"caf\\xe9\": the text is not valid UTF-8"}};
  for (const auto& [words, error] : cases) EXPECT_THAT(usage_error(words), HasSubstr(error));
  EXPECT_EQ(usage_error({"backup", "caf\xe9"}), "accepted");
  EXPECT_EQ(usage_error({"rm", "--force=yes", "web"}), "accepted");
}

TEST(Arguments, AnEqualsSignSeparatesTheValue) {
  const RunFlags flags = run_flags({"-itu=root", "-e=A=1", "-t=false", "--entrypoint="});
  EXPECT_EQ(flags.image, "busybox");
  const auto spec = spec_without_warnings(flags);
  EXPECT_EQ(spec->user(), "root");
  EXPECT_THAT(spec->env(), ElementsAre("A=1"));
  EXPECT_TRUE(spec->open_stdin() && spec->no_entrypoint() && !spec->tty());
}

TEST(Arguments, ThoseOfTheProgramStayUnchanged) {
  EXPECT_THAT(run_flags({"box", "ls", "--name=", "-u=root", "--rm=2"}).command,
              ElementsAre("ls", "--name=", "-u=root", "--rm=2", "busybox"));
}

TEST(ServicePorts, RangesAreBoundedAndMerged) {
  const auto change_ports = settings::kServicePorts.edit;
  services::ServiceSpec spec;
  const auto& ports = spec.ports();
  EXPECT_THAT(error_text(change_ports({{"1-65535:1-65535"}, {}}, spec)),
              HasSubstr("too many published ports: 65535 (the limit is 32768)"));
  ASSERT_TRUE(change_ports({{"1-8192:1-8192/UDP"}, {}}, spec));
  ASSERT_TRUE(change_ports({{"1-10:1-10/udp", "5:5/udp"}, {"101-8192/udp"}}, spec));
  ASSERT_EQ(ports.size(), 100);
  EXPECT_EQ(ports[0].published(), 11U);
  EXPECT_EQ(ports[99].published(), 5U);
}

TEST(Terminal, ATableHasOneLineForEachRow) {
  const Value row = Value::object({{"Host", "h2\x1b[2J\nrow"}, {"State", "up"}});
  const std::string table = *render_table({{"HOST", "{{.Host}}"}, {"STATE", "{{.State}}"}}, {row});
  EXPECT_EQ(table, "HOST             STATE\nh2\\x1b[2J\\nrow   up\n");
}

TEST(Terminal, ResultsAreEscapedExceptForContentAndTemplates) {
  const auto printed = [](const Words& words, bool to_terminal) {
    return printable_result(std::get<Invocation>(parse(words)), "a\r\n\xc2\x9b", to_terminal);
  };
  EXPECT_EQ(printed({"inspect", "web"}, false), "a\\r\n\\u009b");
  EXPECT_EQ(printed({"ps", "--format", "json"}, false), "a\\r\n\\u009b");
  EXPECT_EQ(printed({"ps", "--format", "{{.Names}}\r"}, true), "a\r\n\xc2\x9b");
  EXPECT_EQ(printed({"ps", "--format", "{{.Names}}"}, true), "a\\r\n\\u009b");
  EXPECT_EQ(printed({"ps", "--format", "{{.Names}}"}, false), "a\r\n\xc2\x9b");
  EXPECT_EQ(printed({"config", "inspect", "--pretty", "site"}, true), "a\\r\n\\u009b");
  EXPECT_EQ(printed({"config", "inspect", "--pretty", "site"}, false), "a\r\n\xc2\x9b");
}

TEST(Terminal, WarningsAreEscaped) {
  testing::internal::CaptureStderr();
  {
    const EscapedWarnings escaped;
    std::cerr << "WARNING: caf\u00e9\x1b[2J" << '\a' << 7 << "\n";
  }
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "WARNING: caf\u00e9\\x1b[2J\\x077\n");
}

}  // namespace
}  // namespace shoal::cli
