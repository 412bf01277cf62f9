#include "cli/commands/service_parse.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;

template <typename T>
T parsed(const std::vector<std::string>& arguments) {
  const auto result = parse(arguments);
  if (const auto* message = std::get_if<Message>(&result)) {
    ADD_FAILURE() << message->text;
    return {};
  }
  return std::get<T>(std::get<ServiceCommand>(std::get<Invocation>(result).command));
}

std::string refusal(const std::vector<std::string>& arguments) {
  const auto result = parse(arguments);
  const auto* message = std::get_if<Message>(&result);
  if (message == nullptr) return "";
  EXPECT_EQ(message->exit_code, 2);
  return message->text;
}

TEST(ServiceParse, FlagsEndWhereTheProgramBegins) {
  const auto create = parsed<ServiceCreateCommand>({"service",
                                                    "create",
                                                    "-d",
                                                    "--name",
                                                    "web",
                                                    "--replicas",
                                                    "3",
                                                    "-p",
                                                    "8080:80",
                                                    "--network",
                                                    "shop",
                                                    "-e",
                                                    "A=1",
                                                    "--update-order",
                                                    "start-first",
                                                    "--read-only",
                                                    "--health-cmd",
                                                    "true",
                                                    "busybox",
                                                    "httpd",
                                                    "-f",
                                                    "-p",
                                                    "80"});
  EXPECT_TRUE(create.detach);
  const auto& typed = create.flags.typed.values;
  EXPECT_THAT(typed.at("--name").add, ElementsAre("web"));
  EXPECT_FALSE(typed.contains("--mode"));
  EXPECT_THAT(typed.at("--replicas").add, ElementsAre("3"));
  EXPECT_THAT(typed.at("--publish").add, ElementsAre("8080:80"));
  EXPECT_THAT(typed.at("--env").add, ElementsAre("A=1"));
  EXPECT_THAT(typed.at("--update-order").add, ElementsAre("start-first"));
  EXPECT_THAT(typed.at("--read-only").add, ElementsAre("true"));
  EXPECT_THAT(typed.at("--health-cmd").add, ElementsAre("true"));
  EXPECT_EQ(create.flags.image, "busybox");
  EXPECT_THAT(*create.flags.args, ElementsAre("httpd", "-f", "-p", "80"));
}

TEST(ServiceParse, UpdateAddsAndTakesAway) {
  const auto update = parsed<ServiceUpdateCommand>(
      {"service", "update", "--env-add", "A=2", "--env-rm", "B", "--publish-rm", "80", "--force",
       "--image", "nginx", "--args", "sh -c 'sleep 1; echo \"a b\"' x\\ y", "--hostname", "",
       "--read-only=false", "web"});
  EXPECT_EQ(update.service, "web");
  const auto& container = update.flags.typed.values;
  EXPECT_THAT(container.at("--env").add, ElementsAre("A=2"));
  EXPECT_THAT(container.at("--env").remove, ElementsAre("B"));
  EXPECT_THAT(container.at("--publish").remove, ElementsAre("80"));
  EXPECT_THAT(*update.flags.args, ElementsAre("sh", "-c", "sleep 1; echo \"a b\"", "x y"));
  EXPECT_THAT(container.at("--hostname").add, ElementsAre("")) << "an empty one is said, too";
  EXPECT_THAT(container.at("--read-only").add, ElementsAre("false"));
  EXPECT_FALSE(container.contains("--user"));
  EXPECT_TRUE(update.force);
}

TEST(ServiceParse, BooleanFlagsTakeDockersSpellings) {
  EXPECT_TRUE(parsed<ServiceUpdateCommand>({"service", "update", "--detach=True", "web"}).detach);
  EXPECT_FALSE(parsed<ServiceUpdateCommand>({"service", "update", "--detach=0", "web"}).detach);
  EXPECT_THAT(refusal({"service", "update", "--init=maybe", "web"}), HasSubstr("true or false"));
}

TEST(ServiceParse, ARollbackStandsAlone) {
  EXPECT_TRUE(parsed<ServiceUpdateCommand>({"service", "update", "--rollback", "web"}).rollback);
  EXPECT_TRUE(parsed<ServiceUpdateCommand>({"service", "rollback", "-d", "web"}).rollback);
  EXPECT_TRUE(
      parsed<ServiceUpdateCommand>({"service", "rollback", "--old-secrets", "web"}).old_secrets);
  EXPECT_FALSE(refusal({"service", "update", "--old-secrets", "web"}).empty());
  EXPECT_THAT(refusal({"service", "update", "--rollback", "--image", "nginx", "web"}),
              HasSubstr("cannot be combined with --image"));
}

TEST(ServiceParse, ScaleNamesServicesAndNumbers) {
  const auto chosen = parsed<ServiceUseCopyCommand>(
      {"service", "use-copy", "--slot", "2", "db", "h1", "data.set-aside"});
  EXPECT_EQ(chosen.slot, 2U);
  EXPECT_EQ(chosen.node, "h1");
  EXPECT_THAT(chosen.copies, ::testing::ElementsAre("data.set-aside"));
  EXPECT_THAT(parsed<ServiceScaleCommand>({"service", "scale", "web=5", "api=0"}).services,
              ElementsAre(Pair("web", 5), Pair("api", 0)));
  for (const char* bad : {"web", "web=", "=3", "web=-1", "web=3x", "web=99999999999"}) {
    EXPECT_THAT(refusal({"service", "scale", bad}), HasSubstr("as web=5")) << bad;
  }
}

TEST(ServiceParse, TasksOfServicesAndOfNodes) {
  EXPECT_THAT(parsed<TaskListCommand>({"service", "ps", "web"}).services, ElementsAre("web"));
  EXPECT_THAT(parsed<TaskListCommand>({"node", "ps"}).nodes, ElementsAre("self"));
  EXPECT_THAT(parsed<TaskListCommand>({"node", "ps", "h2"}).nodes, ElementsAre("h2"));
}

TEST(ServiceParse, WhatIsMissingOrUnknownIsSaid) {
  EXPECT_THAT(refusal({"service", "create", "--name", "web"}), HasSubstr("an image is required"));
  EXPECT_THAT(refusal({"service", "create", "--nmae", "web", "busybox"}),
              HasSubstr("unknown flag: --nmae"));
  EXPECT_FALSE(refusal({"service", "create", "--mode", "single", "busybox"}).empty());
  EXPECT_FALSE(
      refusal({"service", "create", "--rollback-failure-action", "rollback", "b"}).empty());
}

}  // namespace
}  // namespace shoal::cli
