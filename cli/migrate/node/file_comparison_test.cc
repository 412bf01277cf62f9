#include "cli/migrate/node/file_comparison.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace shoal::cli::migrate {
namespace {

TEST(FileComparison, FindsEditedMissingAndLeftoverFilesButNotData) {
  const std::string root = ::testing::TempDir() + "comparison-" + std::to_string(getpid());
  const auto store = [&root](const std::string& name, const char* text) {
    std::filesystem::create_directories(std::filesystem::path(root + name).parent_path());
    std::ofstream(root + name) << text;
  };
  store("/here/sub/page", "new");
  store("/here/.git/HEAD", "main");
  const std::vector<std::string> entries = *list_for_comparison(root + "/here");
  const std::string there = root + "/there";
  EXPECT_EQ(first_different_file(there, entries, false), there + "/sub/page");
  store("/there/sub/page", "old");
  EXPECT_EQ(first_different_file(there, entries, false), there + "/sub/page");
  store("/there/sub/page", "new");
  EXPECT_EQ(first_different_file(there, entries, true), "");
  store("/there/upload", "data");
  EXPECT_EQ(first_different_file(there, entries, false), "");
  EXPECT_EQ(first_different_file(there, entries, true), there + "/upload");

  const std::vector<std::string> file = *list_for_comparison(root + "/here/sub/page");
  EXPECT_EQ(first_different_file(there + "/sub/page", file, true), "");
  EXPECT_EQ(first_different_file(there + "/upload", file, true), there + "/upload");
  EXPECT_TRUE(list_for_comparison(root + "/absent")->empty());
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace shoal::cli::migrate
