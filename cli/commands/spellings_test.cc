// Docker's spellings, suggestions for typing errors, and flags that would have no effect.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <ranges>

#include "base/types/strings.h"
#include "cli/client/containers/container_spec.h"
#include "cli/commands/invocation.h"
#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

Invocation invocation_of(const std::string& line) {
  auto parsed = parse(std::ranges::to<std::vector<std::string>>(split(line, ' ')));
  if (const auto* message = std::get_if<Message>(&parsed)) {
    ADD_FAILURE() << line << ": " << message->text;
    return {};
  }
  return std::get<Invocation>(parsed);
}

template <typename T>
T typed(const std::string& line) {
  return std::get<T>(invocation_of(line).command);
}

template <typename T>
T container_command(const std::string& line) {
  return std::get<T>(typed<ContainerCommand>(line));
}

Message message_of(const std::string& line) {
  auto parsed = parse(std::ranges::to<std::vector<std::string>>(split(line, ' ')));
  const auto* message = std::get_if<Message>(&parsed);
  return message != nullptr ? *message : Message{"accepted", -1};
}

// Returns the first line of a usage error without the program's name.
std::string error_of(const std::string& line) {
  const Message message = message_of(line);
  EXPECT_EQ(message.exit_code, 2) << line;
  const std::string first = message.text.substr(0, message.text.find('\n'));
  return first.substr(first.find(' ') + 1);
}

// `shoal COMMAND` builds only a part of the command tree, and the other spellings build all of it.
TEST(Spellings, APartOfTheCommandTreeParsesLikeTheWhole) {
  const std::string_view names =
      "run create exec start stop restart kill rm wait ps inspect logs images load import pull rmi "
      "attach detach";
  for (const std::string& name : std::ranges::to<std::vector<std::string>>(split(names, ' '))) {
    const Message whole = message_of("help " + name);
    EXPECT_THAT(whole.text, HasSubstr("Usage: shoal " + name));
    EXPECT_EQ(message_of(name + " --help").text, whole.text);
    EXPECT_EQ(message_of("--socket ps --timeout=5 " + name + " --help").text, whole.text);
  }
  for (const char* line : {"exec", "exec web", "exec --usr x web sh", "exec --socket x web sh",
                           "ps network", "ps -- network", "rm network", "logs web service ls"}) {
    std::string text = message_of(line).text;
    const std::string pointer = "Run 'shoal ";
    if (const size_t at = text.find(pointer); at != text.npos) {
      text.insert(at + pointer.size(), "container ");
    }
    EXPECT_EQ(text, message_of(std::string("container ") + line).text) << line;
  }
  EXPECT_EQ(invocation_of("--socket exec node ls").socket, "exec");
}

TEST(Spellings, AGroupedCommandIsTheTopLevelCommand) {
  for (const auto& [grouped, plain] : {std::pair("swarm init", "init"),
                                       {"swarm join-token", "join-token"},
                                       {"swarm update", "update"},
                                       {"container ls", "ps"},
                                       {"container list", "ps"},
                                       {"container ps", "ps"},
                                       {"container remove", "rm"},
                                       {"container port", "port"},
                                       {"image list", "images"},
                                       {"image rm", "rmi"},
                                       {"system info", "info"}}) {
    const Message help = message_of(std::string(grouped) + " --help");
    EXPECT_THAT(help.text, HasSubstr(std::string("Usage: shoal ") + plain + " "));
    EXPECT_EQ(help.text, message_of(std::string("help ") + plain).text);
  }
  const Invocation join = invocation_of("--socket swarm --timeout=3 swarm join --token T m:2377");
  EXPECT_EQ(join.socket, "swarm");
  EXPECT_THAT(std::get<JoinCommand>(join.command).remotes, ElementsAre("m:2377"));
}

TEST(Spellings, ListAndRemoveWorkInEveryGroup) {
  for (const std::string group : {"config", "network", "node", "secret", "service", "volume"}) {
    EXPECT_EQ(invocation_of(group + " list").command.index(),
              invocation_of(group + " ls").command.index());
    EXPECT_THAT(message_of(group + " remove --help").text, HasSubstr("Remove"));
  }
  EXPECT_EQ(typed<EndpointListCommand>("endpoint list list").network, "list");
  EXPECT_THAT(typed<NetworkRemoveCommand>("network remove ls help swarm").networks,
              ElementsAre("ls", "help", "swarm"));
}

TEST(Spellings, ValuesAndProgramArgumentsStayUnchanged) {
  const auto exec =
      container_command<ExecCommand>("container exec -e -t=1 web ls -d=x --tty= help");
  EXPECT_THAT(exec.env, ElementsAre("-t=1"));
  EXPECT_THAT(exec.command, ElementsAre("ls", "-d=x", "--tty=", "help"));
  EXPECT_THAT(container_command<ExecCommand>("exec -eA=b web ls").env, ElementsAre("A=b"));
}

TEST(Spellings, CompletionKnowsThem) {
  const std::string script = message_of("completion bash").text;
  const auto words_after = [&](const std::string& path) {
    const size_t begin = script.find("\"shoal " + path + "\") words=");
    return begin == script.npos ? "" : script.substr(begin, script.find('\n', begin) - begin);
  };
  EXPECT_THAT(words_after("swarm"), HasSubstr("join-token"));
  EXPECT_THAT(words_after("swarm init"), HasSubstr("--advertise-addr"));
  EXPECT_THAT(words_after("container list"), HasSubstr("--all"));
  EXPECT_THAT(words_after("network"), HasSubstr("remove"));
  EXPECT_THAT(words_after("service logs"), HasSubstr("operands=\"SERVICE "));
  EXPECT_THAT(words_after("image inspect"), HasSubstr("--format"));
}

TEST(Suggestions, ATypingErrorNamesTheNearestWord) {
  EXPECT_EQ(error_of("netwrok ls"), "unknown command \"netwrok\"; did you mean \"network\"?");
  EXPECT_EQ(error_of("swarm inti"), "unknown command \"swarm inti\"; did you mean \"swarm init\"?");
  EXPECT_EQ(error_of("node sl"), "unknown command \"node sl\"; did you mean \"node ls\"?");
  EXPECT_EQ(error_of("run --nmae web box"), "unknown flag: --nmae; did you mean --name?");
  EXPECT_EQ(error_of("swarm init --advertise=eth0"),
            "unknown flag: --advertise; did you mean --advertise-addr?");
  EXPECT_EQ(error_of("ps --socket /s"),
            "unknown flag: --socket; put this global flag before the command");
}

TEST(Suggestions, ADistantWordGetsNone) {
  EXPECT_EQ(error_of("frobnicate"), "unknown command \"frobnicate\"");
  EXPECT_NE(error_of("run --gpus all box").find("--runtime nvidia"), std::string::npos);
  EXPECT_EQ(error_of("ps --frobnicate"), "unknown flag: --frobnicate");
  EXPECT_EQ(error_of("ps -aZ"), "unknown flag: -Z");
  EXPECT_LT(error_of(std::string(100'000, 'x')).size(), 100U);
}

TEST(Suggestions, DockerFeaturesThatShoalLacksAreNamed) {
  EXPECT_EQ(error_of("buildx ls"), "Docker's command \"buildx\" is not supported");
  EXPECT_EQ(error_of("container diff web"), "Docker's command \"container diff\" is not supported");
  EXPECT_EQ(error_of("swarm update --task-history-limit 2"),
            "Docker's flag --task-history-limit is not supported by \"update\"");
}

TEST(FlagConflicts, AFlagWithoutEffectIsRefused) {
  for (const char* flag : {"--ip 10.0.0.2", "--alias a", "-p 80", "--dns 10.0.0.1", "--json"}) {
    EXPECT_THAT(error_of(std::string("attach web ") + flag), HasSubstr("has no effect")) << flag;
  }
  EXPECT_THAT(error_of("attach shop --pid 2 --name web --no-stdin"), HasSubstr("has no effect"));
  EXPECT_TRUE(container_command<ContainerAttachCommand>("attach --no-stdin web").no_stdin);
}

TEST(FlagConflicts, ConflictingOutputFlagsWarn) {
  for (const char* line :
       {"node ls --json -q", "service inspect --pretty -f json web",
        "secret inspect --pretty -f json key", "node inspect --pretty --json a"}) {
    EXPECT_THAT(invocation_of(line).warnings, ElementsAre(HasSubstr("Ignoring"))) << line;
  }
}

TEST(FlagConflicts, EndpointFlagsNeedAnEndpoint) {
  for (const std::string flag : {"--ip6 fd00::2", "--link db", "--link-local-ip fe80::2",
                                 "--ifname a0", "--gw-priority 1", "--driver-opt a=b"}) {
    const auto run = container_command<RunCommand>("run --network host " + flag + " box");
    std::vector<std::string> warnings;
    const auto spec = container_spec(run.flags, warnings);
    ASSERT_FALSE(spec.ok()) << flag;
    EXPECT_THAT(spec.error().message, HasSubstr(flag.substr(0, flag.find(' '))));
  }
}

TEST(FlagConflicts, QuietWithAFormatWarnsAsInDocker) {
  EXPECT_THAT(invocation_of("ps -q --format json").warnings, ElementsAre(HasSubstr("--format")));
  EXPECT_THAT(invocation_of("ps -q").warnings, ElementsAre());
}

TEST(FlagConflicts, AnExplicitAttachableFalseReachesTheDaemon) {
  EXPECT_TRUE(typed<NetworkCreateCommand>("network create --attachable=false a").not_attachable);
  EXPECT_FALSE(typed<NetworkCreateCommand>("network create --attachable a").not_attachable);
  EXPECT_FALSE(typed<NetworkCreateCommand>("network create a").not_attachable);
}

}  // namespace
}  // namespace shoal::cli
