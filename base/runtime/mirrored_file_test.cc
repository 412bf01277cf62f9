#include "base/runtime/mirrored_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

namespace shoal {
namespace {

class MirroredFileTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(make_directories(directory_).ok());
    ASSERT_TRUE(file_.write("good 1").ok());
  }
  void TearDown() override { std::filesystem::remove_all(directory_); }

  static Status check(const std::string& content) {
    if (content == "newer") return unimplemented("it is newer");
    return content.starts_with("good") ? ok_status() : Status(data_loss("it is damaged"));
  }
  static void put(const std::string& path, std::string_view content) {
    ASSERT_TRUE(write_file_atomic(path, content, 0600, Outlives::kProcess).ok());
  }

  const std::string directory_ = testing::TempDir() + "mirrored file-" + std::to_string(getpid());
  const std::string path_ = directory_ + "/state";
  const std::string copy_ = MirroredFile::copy_of(path_);
  const MirroredFile file_{path_};
};

TEST_F(MirroredFileTest, RestoresTheFileAndKeepsEveryDamagedOne) {
  for (const char* damaged : {"go", ""}) {
    put(path_, damaged);
    EXPECT_EQ(*file_.repair(check), "good 1");
    EXPECT_EQ(*read_file(path_), "good 1");
  }
  EXPECT_EQ(*read_file(path_ + ".damaged"), "go");
  EXPECT_EQ(*read_file(path_ + ".damaged.2"), "");
  ASSERT_TRUE(remove_file(path_).ok());
  EXPECT_EQ(*file_.repair(check), "good 1");
}

TEST_F(MirroredFileTest, TheFileWinsOverItsCopy) {
  put(path_, "good 2");
  EXPECT_EQ(*file_.repair(check), "good 2");
  EXPECT_EQ(*read_file(copy_), "good 2");
}

TEST_F(MirroredFileTest, ACopyThatCannotBeWrittenIsNotLeftStale) {
  ASSERT_TRUE(make_directories(copy_ + ".new").ok());
  ASSERT_TRUE(file_.write("good 2").ok());
  EXPECT_FALSE(std::filesystem::exists(copy_));
}

TEST_F(MirroredFileTest, ANewerFormatIsLeftUnchanged) {
  put(path_, "newer");
  EXPECT_EQ(file_.repair_or_advise(check, "").error().code, ErrorClass::kUnimplemented);
  EXPECT_EQ(*read_file(path_), "newer");
  EXPECT_EQ(*read_file(copy_), "good 1");
}

TEST_F(MirroredFileTest, WithoutAUsableCopyItAdvisesAndChangesNothing) {
  put(path_, "bad");
  put(copy_, "worse");
  EXPECT_THAT(file_.repair_or_advise(check, "and go on").error().message,
              testing::EndsWith("`mv '" + path_ + "' '" + path_ + ".damaged'`, and go on"));
  EXPECT_EQ(*read_file(path_), "bad");
  ASSERT_TRUE(set_aside(path_, "it is a test").ok());
  EXPECT_TRUE(file_.repair_or_advise(check, "").ok());
}

TEST_F(MirroredFileTest, ARemovedFileDoesNotComeBack) {
  ASSERT_TRUE(file_.remove().ok());
  EXPECT_EQ(file_.repair(check).error().code, ErrorClass::kNotFound);
}

}  // namespace
}  // namespace shoal
