#include "model/placement/runtime.h"

#include <gtest/gtest.h>

namespace shoal::manager {
namespace {

TEST(RuntimeName, AShimIsNamedAfterTheLastTwoParts) {
  EXPECT_EQ(shim_program("io.containerd.runsc.v1"), "containerd-shim-runsc-v1");
  EXPECT_EQ(shim_program("kata.v2"), "containerd-shim-kata-v2");
  for (const char* name : {"", "crun", ".v1", "/usr/bin/shim.v1", "../shim.v1", "a b.v1"}) {
    EXPECT_EQ(shim_program(name), "") << name;
  }
}

TEST(RuntimeName, APathIsNoName) {
  EXPECT_TRUE(check_runtime_name("nvidia-cdi").ok());
  EXPECT_TRUE(check_runtime_name(std::string(kMaxRuntimeName, 'a')).ok());
  EXPECT_FALSE(check_runtime_name(std::string(kMaxRuntimeName + 1, 'a')).ok());
  for (const char* name : {"", "/usr/bin/crun", "a\nb", "a b"}) {
    EXPECT_FALSE(check_runtime_name(name).ok()) << name;
  }
}

TEST(RuntimeName, ANodeThatReportsNoRuntimesHasOnlyRunc) {
  NodeDescription node;
  for (const char* name : {"", kStockRuntime, kRuncShim}) EXPECT_TRUE(has_runtime(node, name));
  EXPECT_FALSE(has_runtime(node, "crun"));
  node.runtimes = {"crun", kStockRuntime};
  EXPECT_TRUE(has_runtime(node, "crun"));
  EXPECT_FALSE(has_runtime(node, "nvidia"));
}

}  // namespace
}  // namespace shoal::manager
