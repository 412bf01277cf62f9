#include "containers/volumes/volume_files.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "base/runtime/files.h"

namespace shoal::worker {
namespace {

class VolumeFilesTest : public testing::Test {
 protected:
  void SetUp() override {
    std::filesystem::create_directories(directory_);
    if (mount("test", directory_.c_str(), "tmpfs", 0, "size=1m") != 0) {
      GTEST_SKIP() << "needs root, to mount";
    }
    put("volume/a/file", "inside");
    put("secret/file", "outside");
  }
  ~VolumeFilesTest() override {
    umount2(directory_.c_str(), MNT_DETACH);
    rmdir(directory_.c_str());
  }

  void put(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(directory_ + path).parent_path());
    std::ofstream(directory_ + path) << text;
  }
  void link(const std::string& target, const std::string& name) const {
    std::filesystem::create_symlink(target, root_ + "/" + name);
  }
  VolumePath at(const std::string& subpath) const { return {"", "data", root_, subpath}; }
  // Returns the content of `file` below the pinned subpath, or the error.
  std::string read_pinned(const std::string& subpath, const std::string& file = "/file") const {
    const Status pinned = pin_volume_path(at(subpath), point_);
    const Result<std::string> text = pinned ? read_file(point_ + file) : pinned.error();
    return text ? *text : text.error().message;
  }

  const std::string directory_ =
      testing::TempDir() + "shoal-pins-" + std::to_string(getpid()) + "/";
  const std::string root_ = directory_ + "volume";
  const std::string point_ = directory_ + "pins/1";
};

TEST_F(VolumeFilesTest, ASubpathIsAFileOrADirectoryInTheVolume) {
  link("../a", "a/again");
  EXPECT_EQ(read_pinned("a"), "inside");
  EXPECT_EQ(read_pinned("a/file", ""), "inside");
  EXPECT_EQ(read_pinned("a/again/"), "inside");
  EXPECT_EQ(read_pinned("missing/../a"), "inside");
  EXPECT_EQ(read_pinned(".", "/a/file"), "inside");
  EXPECT_THAT(read_pinned("missing"), testing::HasSubstr("does not exist"));
  EXPECT_FALSE(std::filesystem::exists(root_ + "/missing"));
}

TEST_F(VolumeFilesTest, NoLinkLeavesTheVolume) {
  link("../secret", "relative");
  link(directory_ + "secret", "absolute");
  link("relative", "twice");
  link("..", "up");
  for (const char* subpath : {"relative", "absolute", "twice", "up/secret"}) {
    EXPECT_THAT(read_pinned(subpath), testing::HasSubstr("leaves the volume")) << subpath;
  }
}

TEST_F(VolumeFilesTest, ASwapAfterTheCheckChangesNothing) {
  ASSERT_EQ(read_pinned("a"), "inside");
  std::filesystem::rename(root_ + "/a", root_ + "/moved");
  link("../secret", "a");
  EXPECT_EQ(*read_file(point_ + "/file"), "inside");
  EXPECT_THAT(read_pinned("a"), testing::HasSubstr("leaves the volume")) << "at the next start";
}

TEST_F(VolumeFilesTest, ASwapDuringTheCheckChangesNothing) {
  link("../secret", "b");
  const std::jthread swapper([a = root_ + "/a", b = root_ + "/b"](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      renameat2(AT_FDCWD, a.c_str(), AT_FDCWD, b.c_str(), RENAME_EXCHANGE);
    }
  });
  for (int i = 0; i < 50; ++i) ASSERT_NE(read_pinned(i % 2 == 0 ? "a" : "b"), "outside");
}

TEST_F(VolumeFilesTest, UnpinningKeepsTheFilesAndMountsOfTheVolume) {
  ASSERT_EQ(mount(nullptr, directory_.c_str(), nullptr, MS_SHARED, nullptr), 0);
  std::filesystem::create_directory(root_ + "/a/disk");
  ASSERT_EQ(mount("test", (root_ + "/a/disk").c_str(), "tmpfs", 0, "size=1m"), 0);
  put("volume/a/disk/file", "on the disk");
  EXPECT_EQ(read_pinned("a", "/disk/file"), "on the disk");
  ASSERT_TRUE(unpin_volume_path("", point_).ok());
  EXPECT_FALSE(std::filesystem::exists(point_));
  EXPECT_TRUE(read_file(root_ + "/a/disk/file").ok());
}

TEST_F(VolumeFilesTest, OnlyAnEmptySubpathReceivesTheImagesFiles) {
  put("image/seed", "seed");
  std::filesystem::create_symlink("seed", directory_ + "image/link");
  std::filesystem::create_directory(root_ + "/empty");
  std::filesystem::create_directory(directory_ + "outside");
  link("../outside", "escape");
  const ImageDirectory image{{}, UniqueFd(open((directory_ + "image").c_str(), O_PATH))};
  for (const char* subpath : {"empty", "a", "a/file", "missing", "escape"}) {
    EXPECT_TRUE(copy_if_empty(image, at(subpath), {}).ok()) << subpath;
  }
  EXPECT_EQ(*read_file(root_ + "/empty/link"), "seed");
  EXPECT_FALSE(std::filesystem::exists(root_ + "/a/seed"));
  EXPECT_TRUE(std::filesystem::is_empty(directory_ + "outside"));
}

}  // namespace
}  // namespace shoal::worker
