#include "containers/host/host_shutdown.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "base/runtime/files.h"

namespace shoal::worker {
namespace {

struct HostShutdownTest : testing::Test {
  HostShutdownTest() { std::filesystem::create_directories(run_dir); }
  ~HostShutdownTest() override { std::filesystem::remove_all(run_dir); }

  const std::string run_dir = testing::TempDir() + "/host-shutdown-" + std::to_string(getpid());
  const HostShutdown record{run_dir};
};

TEST_F(HostShutdownTest, BlocksStartsUntilItIsCancelled) {
  EXPECT_FALSE(record.is_under_way());
  ASSERT_TRUE(record.begin().ok());
  EXPECT_TRUE(HostShutdown(run_dir).is_under_way());
  ASSERT_TRUE(record.cancel().ok());
  EXPECT_FALSE(record.is_under_way());
  EXPECT_TRUE(std::filesystem::is_empty(run_dir));
}

TEST_F(HostShutdownTest, EachShutdownWaitsForItsOwnDrain) {
  ASSERT_TRUE(record.set_drained().ok());
  EXPECT_TRUE(record.is_drained());
  ASSERT_TRUE(record.begin().ok());
  EXPECT_FALSE(record.is_drained());
}

TEST_F(HostShutdownTest, TheShutdownOfAnEarlierBootIsOver) {
  ASSERT_TRUE(write_file_atomic(run_dir + "/shutdown", "another boot\n").ok());
  EXPECT_FALSE(record.is_under_way());
}

}  // namespace
}  // namespace shoal::worker
