#include "cli/client/system/stack_wait.h"

#include <gtest/gtest.h>

namespace shoal::cli {
namespace {

TEST(AwaitedStack, IsTheOperandOfADeploymentThatWaits) {
  EXPECT_EQ(awaited_stack({"deploy", "--detach=false", "-c", "a.yml", "shop"}), "shop");
  EXPECT_EQ(awaited_stack({"up", "shop", "-qc", "-", "--resolve-image", "never", "-d=0"}), "shop");
  EXPECT_EQ(awaited_stack({"deploy", "-qd=F", "--compose-file=a.yml", "-cb.yml", "up"}), "up");
  EXPECT_EQ(awaited_stack({"deploy", "-c", "a.yml", "shop"}), std::nullopt);
  EXPECT_EQ(awaited_stack({"deploy", "--detach=false", "-d", "-c", "a.yml", "shop"}), std::nullopt);
  EXPECT_EQ(awaited_stack({"deploy", "--detach=false", "-c"}), std::nullopt);
  EXPECT_EQ(awaited_stack({"rm", "--detach=false", "shop"}), std::nullopt);
}

}  // namespace
}  // namespace shoal::cli
