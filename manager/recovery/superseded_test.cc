#include "manager/recovery/superseded.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "base/runtime/files.h"
#include "manager/manager.h"

namespace shoal::manager {
namespace {

class SupersededTest : public testing::Test {
 protected:
  static constexpr WallTime kNow{1'700'000'000'000'000'000};

  void SetUp() override {
    ASSERT_NE(::mkdtemp(root_.data()), nullptr);
    manager_ = root_ + "/manager";
    ASSERT_TRUE(make_directories(manager_ + "/raft").ok());
    ASSERT_TRUE(write_file_atomic(manager_ + "/raft/log", "entries").ok());
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  std::string root_ = std::filesystem::temp_directory_path() / "superseded-XXXXXX";
  std::string manager_;
};

TEST_F(SupersededTest, StateThatIsSetAsideKeepsItsFilesAndModes) {
  const std::string copy = Manager::set_aside(manager_, Superseded::kYielded, kNow).value();
  EXPECT_EQ(copy, root_ + "/superseded/20231114T221320Z-yielded");
  EXPECT_EQ(read_file(copy + "/raft/log").value(), "entries");
  EXPECT_EQ(std::filesystem::status(copy).permissions(), std::filesystem::perms(0700));
  EXPECT_EQ(std::filesystem::status(copy + "/raft/log").permissions(),
            std::filesystem::perms(0600));
  EXPECT_TRUE(std::filesystem::is_empty(manager_));
  EXPECT_EQ(Manager::set_aside(manager_, Superseded::kYielded, kNow).value(), "");
}

TEST_F(SupersededTest, OnlyOurOwnCopiesExpire) {
  const std::string first = keep_superseded(manager_, Superseded::kForced, kNow).value();
  const std::string second = keep_superseded(manager_, Superseded::kForced, kNow).value();
  const std::string renamed = first + "-keep";
  ASSERT_TRUE(make_directories(renamed).ok());
  EXPECT_EQ(newest_superseded(manager_, Superseded::kForced), second);
  EXPECT_EQ(newest_superseded(manager_, Superseded::kDamaged), std::nullopt);
  expire_superseded(manager_, kNow + (kSupersededLifetime - std::chrono::seconds(1)));
  EXPECT_TRUE(std::filesystem::exists(first));
  expire_superseded(manager_, kNow + kSupersededLifetime);
  EXPECT_FALSE(std::filesystem::exists(first));
  EXPECT_TRUE(std::filesystem::exists(second));
  EXPECT_TRUE(std::filesystem::exists(renamed));
}

}  // namespace
}  // namespace shoal::manager
