#include "containers/builds/build_context.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <numeric>

#include "base/runtime/unique_fd.h"

namespace shoal::worker {
namespace {

class BuildContext : public ::testing::Test {
 protected:
  void SetUp() override {
    top = std::filesystem::temp_directory_path() / "shoal-context-XXXXXX";
    ASSERT_NE(mkdtemp(top.data()), nullptr);
  }
  void TearDown() override { std::filesystem::remove_all(top); }

  // Returns the tar header of a regular file.
  static std::string file_header(const std::string& name, uint64_t size) {
    std::string block(512, '\0');
    const auto put_octal = [&block](size_t at, size_t digits, uint64_t number) {
      for (; digits > 0; number /= 8) block[at + --digits] = static_cast<char>('0' + number % 8);
    };
    block.replace(0, name.size(), name);
    put_octal(100, 7, 0644);
    put_octal(124, 11, size);
    block.replace(148, 9, "        0");
    put_octal(148, 7, std::accumulate(block.begin(), block.end(), 0U));
    return block;
  }

  std::string error_of_path(const std::string& path, const ContextLimits& limits) const {
    const Status extracted = extract_context(path, top + "/context", limits, {});
    return extracted ? "" : extracted.error().message;
  }

  std::string error_of(const std::string& archive, const ContextLimits& limits = {}) const {
    std::ofstream(top + "/archive", std::ios::binary) << archive;
    return error_of_path(top + "/archive", limits);
  }

  std::string top;
};

TEST_F(BuildContext, AMalformedArchiveIsRefused) {
  EXPECT_EQ(error_of(file_header("empty", 0)), "");
  EXPECT_THAT(error_of(std::string(2000, 'x')), ::testing::HasSubstr("not a tar archive"));
  EXPECT_THAT(error_of(file_header("cut", 1000) + "x"), ::testing::HasSubstr("damaged"));
  EXPECT_THAT(error_of(file_header("../out", 0)), ::testing::HasSubstr("contains \"..\""));
}

TEST_F(BuildContext, AFileBeyondTheLimitIsRefusedBeforeItIsWritten) {
  EXPECT_THAT(error_of(file_header("large", 2U << 20), {.bytes = 1U << 20}),
              ::testing::HasSubstr("exceeds the limit of 1 MiB"));
  EXPECT_TRUE(std::filesystem::is_empty(top + "/context"));
}

TEST_F(BuildContext, EmptyFilesAndImpliedDirectoriesCount) {
  std::string archive;
  for (int i = 0; i < 300; ++i) archive += file_header("same", 0);
  EXPECT_THAT(error_of(archive, {.bytes = 1U << 20}), ::testing::HasSubstr("limit of 1 MiB"));
  EXPECT_THAT(error_of(file_header("a/b/c/d", 0), {.files = 3}),
              ::testing::HasSubstr("limit of 3 files"));
}

TEST_F(BuildContext, EndlessInputIsRefused) {
  EXPECT_THAT(error_of_path("/dev/zero", {.bytes = 1U << 20}),
              ::testing::HasSubstr("limit of 1 MiB"));
  const std::string pipe = top + "/pipe";
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  const UniqueFd silent_writer(open(pipe.c_str(), O_RDWR | O_CLOEXEC));
  EXPECT_THAT(error_of_path(pipe, {.time = std::chrono::milliseconds(1)}),
              ::testing::HasSubstr("did not end within"));
}

TEST_F(BuildContext, ALinkCannotLeadOutOfTheContext) {
  const std::string context = top + "/context";
  std::filesystem::create_directory(context);
  std::ofstream(top + "/file") << "outside";
  std::ofstream(context + "/file") << "inside";
  std::filesystem::create_symlink("../file", context + "/Dockerfile");
  EXPECT_EQ(*read_context_file(context, "Dockerfile"), "inside");
  EXPECT_EQ(read_context_file(context, top + "/file").error().code, ErrorClass::kNotFound);
  std::filesystem::resize_file(context + "/file", 2U << 20);
  EXPECT_EQ(read_context_file(context, "file").error().code, ErrorClass::kInvalidArgument);
}

TEST_F(BuildContext, ADigestCoversNamesModesAndContentsButNoTimes) {
  namespace fs = std::filesystem;
  std::string last;
  const auto has_changed = [&] {
    const std::string digest = *digest_context_files(top, "link", {});
    return std::exchange(last, digest) != digest;
  };
  fs::create_directory(top + "/source");
  fs::create_symlink("/source", top + "/link");
  for (const char* const text : {"one", "two"}) {
    std::ofstream(top + "/source/file") << text;
    EXPECT_TRUE(has_changed());
  }
  fs::last_write_time(top + "/source/file",
                      fs::file_time_type::clock::now() - std::chrono::hours(1));
  std::ofstream(top + "/other") << "text";
  EXPECT_FALSE(has_changed());
  fs::permissions(top + "/source/file", fs::perms::owner_all);
  EXPECT_TRUE(has_changed());
  fs::rename(top + "/source/file", top + "/source/renamed");
  EXPECT_TRUE(has_changed());
  EXPECT_FALSE(digest_context_files(top + "/source", "../other", {}).ok());
}

}  // namespace
}  // namespace shoal::worker
