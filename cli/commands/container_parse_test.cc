#include "cli/commands/container_parse.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

template <typename T>
T parsed(const std::vector<std::string>& arguments) {
  const auto result = parse(arguments);
  if (const auto* message = std::get_if<Message>(&result)) {
    ADD_FAILURE() << message->text;
    return {};
  }
  const auto& command = std::get<ContainerCommand>(std::get<Invocation>(result).command);
  return std::get<T>(command);
}

std::string refusal(const std::vector<std::string>& arguments) {
  const auto result = parse(arguments);
  const auto* message = std::get_if<Message>(&result);
  if (message == nullptr) return "";
  EXPECT_EQ(message->exit_code, 2);
  return message->text;
}

TEST(ContainerParse, FlagsEndWhereTheProgramBegins) {
  const auto run = parsed<RunCommand>({"run", "-d", "--name", "web", "--network", "shop", "-p",
                                       "8080:80", "busybox", "httpd", "-f", "-p", "80", "--name"});
  EXPECT_TRUE(run.detach);
  EXPECT_THAT(run.flags.container.values.at("--name").add, ElementsAre("web"));
  EXPECT_EQ(run.flags.image, "busybox");
  EXPECT_THAT(run.flags.container.values.at("--network").add, ElementsAre("shop"));
  EXPECT_THAT(run.flags.container.values.at("--publish").add, ElementsAre("8080:80"));
  EXPECT_THAT(run.flags.command, ElementsAre("httpd", "-f", "-p", "80", "--name"));
  const auto exec = parsed<ExecCommand>({"exec", "-it", "web", "sh", "-c", "ls -l"});
  EXPECT_TRUE(exec.interactive && exec.tty);
  EXPECT_EQ(exec.container, "web");
  EXPECT_THAT(exec.command, ElementsAre("sh", "-c", "ls -l"));
}

TEST(ContainerParse, ShortFlagsStandTogether) {
  const auto run = parsed<RunCommand>({"run", "-itd", "--rm", "-eA=1", "-e", "B", "busybox"});
  EXPECT_TRUE(run.detach);
  for (const char* flag : {"--interactive", "--tty", "--rm"}) {
    EXPECT_THAT(run.flags.container.values.at(flag).add, ElementsAre("true")) << flag;
  }
  EXPECT_THAT(run.flags.container.values.at("--env").add, ElementsAre("A=1", "B"));
  EXPECT_THAT(run.flags.command, IsEmpty());
}

TEST(ContainerParse, AnEmptyEntrypointIsOne) {
  const auto run = parsed<RunCommand>({"run", "--entrypoint", "", "box", "ls"});
  EXPECT_THAT(run.flags.container.values.at("--entrypoint").add, ElementsAre(""));
  EXPECT_THAT(parsed<RunCommand>({"run", "box"}).flags.container.values, IsEmpty());
}

TEST(ContainerParse, AnImageMayBeCalledAsACommand) {
  EXPECT_EQ(parsed<RunCommand>({"run", "node", "ls"}).flags.image, "node");
}

TEST(ContainerParse, WhatIsMissingOrUnknownIsSaid) {
  EXPECT_THAT(refusal({"run"}), HasSubstr("an image is required"));
  EXPECT_THAT(refusal({"run", "--nmae", "web", "busybox"}), HasSubstr("unknown flag: --nmae"));
  EXPECT_THAT(refusal({"exec", "web"}), HasSubstr("a command is required"));
  EXPECT_FALSE(refusal({"stop"}).empty());
  for (const char* flag : {"--init=maybe", "--label==x", "--pids-limit=x", "--stop-timeout=-1"}) {
    EXPECT_FALSE(refusal({"run", flag, "busybox"}).empty()) << flag;
  }
}

TEST(ContainerParse, RestartIsAStopAndAStart) {
  EXPECT_FALSE(parsed<StopCommand>({"stop", "-t", "3", "a", "b"}).restart);
  EXPECT_TRUE(parsed<StopCommand>({"restart", "a"}).restart);
  EXPECT_EQ(parsed<StopCommand>({"stop", "-t", "0", "a"}).timeout, 0U);
}

}  // namespace
}  // namespace shoal::cli
