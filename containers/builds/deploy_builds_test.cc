#include "containers/builds/deploy_builds.h"

#include <gmock/gmock.h>

#include <filesystem>

namespace shoal::worker {
namespace {

class OldReleases : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(mkdtemp(top.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(top); }

  // Each character stands for a cache entry. Returns what was removed afterwards.
  std::string build(const std::string& image, const std::string& reused, const std::string& made,
                    const std::string& series = "app") const {
    BuildSteps steps;
    for (const char each : reused) steps.read("--> Using cache " + std::string(64, each) + "\n");
    for (const char each : reused + made) {
      steps.read(std::string(500, '.') + "--");
      steps.read("> " + std::string(12, each) + "\n");
    }
    DeployBuilds builds(top + "/deployed");
    EXPECT_TRUE(builds.record(series, image, steps).ok());
    std::string removed;
    const auto images = [&](const std::set<std::string>& ids) -> Result<std::set<std::string>> {
      if (!has_quorum) return unavailable("no quorum");
      for (const std::string& id : ids) removed += needed.contains(id) ? "" : id + " ";
      return needed;
    };
    const auto cache = [&](const std::vector<std::string>& entries) {
      for (const std::string& entry : entries) removed += entry.front();
      return true;
    };
    EXPECT_EQ(builds.remove_old({images, cache}).ok(), has_quorum);
    return removed;
  }

  std::string top = std::filesystem::temp_directory_path() / "shoal-releases-XXXXXX";
  std::set<std::string> needed;
  bool has_quorum = true;
};

TEST_F(OldReleases, OnlyTheDeploymentsOwnUnusedResultsGo) {
  EXPECT_EQ(build("other", "", "e", "db"), "");
  EXPECT_EQ(build("v1", "f", "a1"), "");  // A user's build has made the entry f.
  EXPECT_EQ(build("v2", "fa", "2"), "");
  for (int repeat = 0; repeat < 4; ++repeat) {
    EXPECT_EQ(build("v2", "fa2", ""), "");
    EXPECT_EQ(build("", "", "d"), "");
  }
  EXPECT_EQ(build("v3", "", "3"), "");
  EXPECT_EQ(build("v4", "", "4"), "v1 1");
  needed = {"v2"};
  EXPECT_EQ(build("v5", "", "5"), "2a");
  needed.clear();
  has_quorum = false;
  EXPECT_EQ(build("v6", "", "6"), "");
  has_quorum = true;
  EXPECT_EQ(build("v3", "3", ""), "v2 v4 4");
}

}  // namespace
}  // namespace shoal::worker
