#include "cli/commands/maintenance_parse.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

template <typename T>
T maintenance_command(const std::vector<std::string>& arguments) {
  const Invocation invocation = std::get<Invocation>(parse(arguments));
  return std::get<T>(std::get<MaintenanceCommand>(std::get<ServiceCommand>(invocation.command)));
}

TEST(MaintenanceParse, DrainAndActivateTakeExactlyOneNode) {
  const auto drain = maintenance_command<NodeDrainCommand>({"node", "drain", "h2", "--wait"});
  EXPECT_EQ(drain.node, "h2");
  EXPECT_TRUE(drain.wait);
  EXPECT_FALSE(maintenance_command<NodeDrainCommand>({"node", "drain", "h2"}).wait);
  EXPECT_EQ(maintenance_command<NodeActivateCommand>({"node", "activate", "self"}).node, "self");
  for (const char* verb : {"drain", "activate"}) {
    EXPECT_EQ(std::get<Message>(parse({"node", verb})).exit_code, 2);
    EXPECT_EQ(std::get<Message>(parse({"node", verb, "h1", "h2"})).exit_code, 2);
  }
}

TEST(MaintenanceParse, RebalanceTakesAnyNumberOfServices) {
  const auto all = maintenance_command<ServiceRebalanceCommand>({"service", "rebalance", "-d"});
  EXPECT_TRUE(all.services.empty() && all.detach && !all.dry_run);
  const auto named = maintenance_command<ServiceRebalanceCommand>(
      {"service", "rebalance", "web", "--dry-run", "db"});
  EXPECT_THAT(named.services, testing::ElementsAre("web", "db"));
  EXPECT_TRUE(named.dry_run && !named.detach);
  EXPECT_TRUE(std::get<Invocation>(parse({"service", "rebalance", "--json"})).output.json);
}

TEST(MaintenanceParse, NetworkUpdateChangesOnlyWhatItNames) {
  const auto update = maintenance_command<NetworkUpdateCommand>(
      {"network", "update", "--opt", "encrypted", "--subnet-add", "10.1.0.0/24", "shop"});
  EXPECT_EQ(update.network, "shop");
  EXPECT_THAT(update.options, testing::ElementsAre(testing::Pair("encrypted", "")));
  EXPECT_THAT(update.subnet_add, testing::ElementsAre("10.1.0.0/24"));
  EXPECT_FALSE(update.attachable.has_value() || update.force);
  const auto attachable = [](const std::string& flag) {
    return maintenance_command<NetworkUpdateCommand>({"network", "update", flag, "a"}).attachable;
  };
  EXPECT_EQ(attachable("--attachable"), std::optional(true));
  EXPECT_EQ(attachable("--attachable=false"), std::optional(false));
}

}  // namespace
}  // namespace shoal::cli
