#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "base/tar/confined.h"
#include "base/tar/extract.h"
#include "base/tar/pack.h"

namespace shoal::tar {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

class Tar : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string name = fs::temp_directory_path() / "shoal-tar-XXXXXX";
    ASSERT_NE(mkdtemp(name.data()), nullptr);
    top = name;
    for (const char* directory : {"from", "root", "outside"}) fs::create_directory(top / directory);
  }
  void TearDown() override { fs::remove_all(top); }

  UniqueFd path_of(const char* path) const {
    return UniqueFd(open((top / path).c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  }
  std::string packed(const char* path, const std::string& name) const {
    std::string archive;
    const Status status = pack(path_of(path).get(), name, [&](std::string_view chunk) {
      archive += chunk;
      return ok_status();
    });
    EXPECT_TRUE(status.ok());
    return archive;
  }
  // Returns the error's message, or an empty string.
  std::string extracted(std::string_view archive, const ExtractOptions& options = {}) const {
    const Source source = [&]() -> Result<std::string_view> { return std::exchange(archive, {}); };
    const Status status = extract(path_of("root").get(), source, options);
    return status ? "" : status.error().message;
  }

  fs::path top;
};

TEST_F(Tar, ATreeSurvivesTheRoundTripUnderAnotherName) {
  // The second name is decomposed Unicode, which must not be normalized.
  const std::vector<std::string> names = {"\xff\xfe", "u\xcc\x88", std::string(255, 'n')};
  for (const std::string& name : names) std::ofstream(top / "from" / name) << name;
  fs::create_hard_link(top / "from" / names[0], top / "from/hard");
  fs::create_symlink("../" + names[1], top / "from/link");
  ASSERT_EQ(mkfifo((top / "from/fifo").c_str(), 0600), 0);
  fs::permissions(top / "from/hard", static_cast<fs::perms>(04751));
  ASSERT_EQ(extracted(packed("from", "old"), {.old_top = "old", .new_top = "new"}), "");
  const fs::path copy = top / "root/new";
  for (const std::string& name : names) EXPECT_EQ(fs::file_size(copy / name), name.size());
  EXPECT_TRUE(fs::equivalent(copy / "hard", copy / names[0]));
  EXPECT_EQ(fs::read_symlink(copy / "link"), "../" + names[1]);
  EXPECT_TRUE(fs::is_fifo(copy / "fifo"));
  EXPECT_EQ(fs::status(copy / "hard").permissions(), static_cast<fs::perms>(0751));
}

TEST_F(Tar, AClientWritesOnlyWhatItAskedFor) {
  std::ofstream(top / "from/file") << "x";
  fs::create_symlink(top / "outside", top / "root/link");
  EXPECT_THAT(extracted(packed("from/file", "link/file")), HasSubstr("below a symbolic link"));
  EXPECT_THAT(extracted(packed("from/file", "../outside/file")), HasSubstr("contains \"..\""));
  EXPECT_THAT(extracted(packed("from/file", "other"), {.old_top = "asked"}), HasSubstr("outside"));
  EXPECT_TRUE(fs::is_empty(top / "outside"));
  EXPECT_FALSE(fs::exists(top / "root/other"));
}

TEST_F(Tar, ATruncatedFileLeavesTheOldOne) {
  std::ofstream(top / "from/file") << std::string(4096, 'x');
  std::ofstream(top / "root/file") << "old";
  EXPECT_THAT(extracted(packed("from/file", "file").substr(0, 2048)), HasSubstr("damaged"));
  EXPECT_EQ(fs::file_size(top / "root/file"), 3U);
  EXPECT_EQ(std::distance(fs::directory_iterator(top / "root"), {}), 1);
}

TEST_F(Tar, LinksResolveInsideTheRoot) {
  fs::create_symlink("../../b/c", top / "root/a");
  fs::create_symlink("/d", top / "root/b");
  fs::create_symlink("loop", top / "root/loop");
  EXPECT_EQ(resolve_links(path_of("root").get(), "a/../e").value(), "/d/e");
  EXPECT_FALSE(resolve_links(path_of("root").get(), "loop").ok());
}

}  // namespace
}  // namespace shoal::tar
