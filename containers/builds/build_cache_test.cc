#include "containers/builds/build_cache.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

namespace shoal::worker {
namespace {

class CacheMountClaims : public ::testing::Test {
 protected:
  using enum CacheSharing;

  void SetUp() override {
    top = std::filesystem::temp_directory_path() / "shoal-claims-XXXXXX";
    ASSERT_NE(mkdtemp(top.data()), nullptr);
  }
  void TearDown() override { std::filesystem::remove_all(top); }

  // Returns the instance's name, or the error.
  std::string begin_step(const std::string& step, CacheSharing sharing) const {
    std::filesystem::create_directory(top + "/" + step);
    const auto path = claim_cache_mount(top + "/cache", sharing, top + "/" + step, Duration(1));
    if (!path) return path.error().message;
    std::filesystem::create_directory(*path);
    return std::filesystem::path(*path).filename();
  }
  void end_step(const std::string& step) const { std::filesystem::remove_all(top + "/" + step); }

  std::string top;
};

TEST_F(CacheMountClaims, ALockedMountWaitsForEveryOtherStepUntilItsDeadline) {
  for (const CacheSharing sharing : {kShared, kPrivate, kLocked}) {
    EXPECT_EQ(begin_step("a", sharing), "data-0");
    EXPECT_THAT(begin_step("b", kLocked), ::testing::HasSubstr("other builds have used"));
    end_step("a");
    EXPECT_EQ(begin_step("b", kLocked), "data-0");
    end_step("b");
  }
}

TEST_F(CacheMountClaims, OtherMountsAddAnInstanceThatLasts) {
  EXPECT_EQ(begin_step("a", kPrivate), "data-0");
  EXPECT_EQ(begin_step("b", kPrivate), "data-1");
  EXPECT_EQ(begin_step("c", kShared), "data-2");
  end_step("b");
  EXPECT_EQ(begin_step("d", kShared), "data-2");
  EXPECT_EQ(begin_step("e", kLocked), "data-1");
}

}  // namespace
}  // namespace shoal::worker
