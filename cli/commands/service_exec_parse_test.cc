#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/commands/invocation.h"

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(ServiceExecParse, HasTheFlagsOfExecAndLeavesTheCommandsOwn) {
  const auto parsed = parse({"service", "exec", "-it", "-eA=1", "-u", "33", "--workdir=/www",
                             "--privileged", "web.2", "ls", "-t", "--help", "ps"});
  ASSERT_TRUE(std::holds_alternative<Invocation>(parsed)) << std::get<Message>(parsed).text;
  const auto& exec =
      std::get<ExecCommand>(std::get<ContainerCommand>(std::get<Invocation>(parsed).command));
  EXPECT_TRUE(exec.in_service && exec.interactive && exec.tty && exec.privileged);
  EXPECT_EQ(exec.container, "web.2");
  EXPECT_EQ(exec.user, "33");
  EXPECT_EQ(exec.working_dir, "/www");
  EXPECT_THAT(exec.env, ElementsAre("A=1"));
  EXPECT_THAT(exec.command, ElementsAre("ls", "-t", "--help", "ps"));
}

TEST(ServiceExecParse, NeedsAServiceAndACommand) {
  EXPECT_THAT(std::get<Message>(parse({"service", "exec"})).text,
              HasSubstr("a service is required"));
  EXPECT_THAT(std::get<Message>(parse({"service", "exec", "web"})).text,
              HasSubstr("a command is required: shoal service exec SERVICE[.SLOT] COMMAND"));
}

TEST(ServiceExecParse, CompletionKnowsItsFlags) {
  const std::string script = std::get<Message>(parse({"completion", "bash"})).text;
  EXPECT_THAT(script, testing::ContainsRegex("\"shoal service exec\"\\) words=\"[^\"]*--tty"));
}

}  // namespace
}  // namespace shoal::cli
