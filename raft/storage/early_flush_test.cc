#include "raft/storage/early_flush.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>

#include "raft/storage/rocksdb_options.h"

namespace shoal::raft {
namespace {

class EarlyFlushTest : public testing::Test {
 protected:
  static constexpr uint64_t kKiB = 1024;

  void SetUp() override {
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    rocksdb::DB* opened = nullptr;
    ASSERT_TRUE(rocksdb::DB::Open(small_rocksdb_options(), directory_, &opened).ok());
    database_.reset(opened);
  }

  void TearDown() override {
    database_.reset();
    std::filesystem::remove_all(directory_);
  }

  // Writes a new key after a pause, and returns the size of the memtable.
  uint64_t write(uint64_t bytes, std::chrono::seconds pause) {
    now_ += pause;
    EXPECT_TRUE(database_->Put({}, std::to_string(++keys_), std::string(bytes, 'x')).ok());
    flush_.after_write(*database_, now_);
    uint64_t size = 0;
    EXPECT_TRUE(database_->GetIntProperty(rocksdb::DB::Properties::kCurSizeActiveMemTable, &size));
    return size;
  }

  std::string directory_ = (std::filesystem::temp_directory_path() / "shoal-flush-XXXXXX").string();
  std::unique_ptr<rocksdb::DB> database_;
  EarlyFlush flush_;
  EarlyFlush::Moment now_;
  int keys_ = 0;
};

TEST_F(EarlyFlushTest, SlowWritesKeepTheMemtableSmallAndAreNotLost) {
  for (int i = 0; i < 30; ++i) EXPECT_LT(write(64 * kKiB, std::chrono::seconds(10)), 512 * kKiB);
  for (int key = 1; key <= keys_; ++key) {
    std::string value;
    ASSERT_TRUE(database_->Get({}, std::to_string(key), &value).ok());
    EXPECT_EQ(value.size(), 64 * kKiB);
  }
}

TEST_F(EarlyFlushTest, ABurstIsFlushedOnlyAfterwards) {
  for (uint64_t i = 1; i <= 30; ++i) EXPECT_GE(write(64 * kKiB, {}), i * 64 * kKiB);
  EXPECT_LT(write(1, std::chrono::seconds(10)), 64 * kKiB);
}

TEST_F(EarlyFlushTest, ALargeDatabaseWaitsForALargerMemtable) {
  write(kKiB * kKiB * 16, {});
  ASSERT_TRUE(database_->Flush({}).ok());
  EXPECT_GE(write(768 * kKiB, std::chrono::seconds(10)), 768 * kKiB);
  EXPECT_LT(write(768 * kKiB, std::chrono::seconds(10)), 64 * kKiB);
}

}  // namespace
}  // namespace shoal::raft
